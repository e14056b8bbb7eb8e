<cib crm_feature_set="3.20.5" validate-with="pacemaker-3.9" admin_epoch="0" epoch="13" num_updates="0" cib-last-written="Sat Jan  9 16:38:23 2027" update-origin="n1" update-client="crmd" have-quorum="0" dc-uuid="1" update-user="root">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-have-watchdog" name="have-watchdog" value="true"/>
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="0.5.0-metronome"/>
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="lab"/>
        <nvpair name="stonith-watchdog-timeout" value="60s" id="cib-bootstrap-options-stonith-watchdog-timeout"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1">
        <instance_attributes id="nodes-1">
          <nvpair id="nodes-1-watchdog" name="watchdog" value="60"/>
          <nvpair id="nodes-1-standby" name="standby" value="on"/>
          <nvpair id="nodes-1-data-status" name="data-status" value="LATEST"/>
        </instance_attributes>
      </node>
      <node id="2" uname="n2">
        <instance_attributes id="nodes-2">
          <nvpair id="nodes-2-watchdog" name="watchdog" value="60"/>
        </instance_attributes>
      </node>
      <node id="3" uname="n3">
        <instance_attributes id="nodes-3">
          <nvpair id="nodes-3-watchdog" name="watchdog" value="60"/>
        </instance_attributes>
      </node>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_lab">
        <instance_attributes id="power-params">
          <nvpair id="power-hosts" name="pcmk_host_list" value="n1 n2 n3"/>
        </instance_attributes>
      </primitive>
      <primitive id="web" class="ocf" provider="lab" type="Service">
        <instance_attributes id="web-instance_attributes">
          <nvpair name="port" value="8080" id="web-instance_attributes-port"/>
          <nvpair name="title" value="Café &lt;&amp;&gt;" id="web-instance_attributes-title"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="2s" id="web-monitor-2s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="home" rsc="web" score="100" node="n1"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair name="resource-stickiness" value="1" id="rsc-options-resource-stickiness"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
</cib>
<!-- term 17 -->
<!-- tentative <instance_attributes node="1" set="nodes-1" id="nodes-1-data-status" name="data-status" value="LATEST"/> -->
<!-- cluster lab 7ea0a5bb2a090ad7 -->
