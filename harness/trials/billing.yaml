# Runs src/bin/billing.rs. Put it into an image, name that below, and make the secret first:
#   kubectl create secret generic billing --from-literal=secret=$(openssl rand -hex 32)
apiVersion: v1
kind: Service
metadata:
  name: billing-fleet
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no member is ready before it has found others
  selector: { app: billing }
  ports:
    - { name: members, port: 5505, protocol: UDP }
    - { name: watchers, port: 5505, protocol: TCP }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: billing
spec:
  serviceName: billing-fleet
  replicas: 3 # pods beyond FLEET_VOTERS are read-only
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: billing }
  template:
    metadata:
      labels: { app: billing }
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: billing }
      containers:
        - name: billing
          image: registry.example.org/billing:1
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: FLEET_SECRET, valueFrom: { secretKeyRef: { name: billing, key: secret } } }
            - { name: FLEET_SERVICE, value: billing-fleet }
            - { name: FLEET_VOTERS, value: "3" } # to change it, see "Scaling" in docs/fleet-operations.md
            - { name: FLEET_STATE_DIR, value: /var/lib/billing }
          startupProbe: { httpGet: { path: /live, port: 8080 }, periodSeconds: 2, failureThreshold: 70 }
          livenessProbe: { httpGet: { path: /live, port: 8080 }, timeoutSeconds: 3 }
          readinessProbe: { httpGet: { path: /ready, port: 8080 }, timeoutSeconds: 3, periodSeconds: 2 }
          volumeMounts:
            - { name: state, mountPath: /var/lib/billing }
  volumeClaimTemplates:
    - metadata: { name: state }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 5Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: billing
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: billing }
