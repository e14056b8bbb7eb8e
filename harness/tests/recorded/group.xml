<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-dc-deadtime" name="dc-deadtime" value="3s"/>
        <nvpair id="cib-bootstrap-options-load-threshold" name="load-threshold" value="10000%"/>
        <nvpair id="cib-bootstrap-options-node-action-limit" name="node-action-limit" value="20"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
      <node id="3" uname="n3"/>
    </nodes>
    <resources>
      <primitive id="power" class="stonith" type="fence_lab">
        <instance_attributes id="power-params">
          <nvpair id="power-params-pcmk_host_list" name="pcmk_host_list" value="n1 n2 n3 n4"/>
          <nvpair id="power-params-pcmk_reboot_action" name="pcmk_reboot_action" value="off"/>
        </instance_attributes>
      </primitive>
      <primitive id="other" class="ocf" provider="lab" type="service">
        <operations>
          <op id="other-monitor" name="monitor" interval="2s" timeout="20s"/>
        </operations>
      </primitive>
      <group id="grp">
        <primitive id="a" class="ocf" provider="lab" type="service">
          <operations>
            <op id="a-monitor" name="monitor" interval="2s" timeout="20s"/>
          </operations>
        </primitive>
        <primitive id="b" class="ocf" provider="lab" type="service">
          <operations>
            <op id="b-monitor" name="monitor" interval="2s" timeout="20s"/>
          </operations>
        </primitive>
      </group>
    </resources>
    <constraints>
      <rsc_location id="prefer-n1" rsc-pattern=".*" node="n1" score="100"/>
      <rsc_location id="prefer-n2" rsc-pattern=".*" node="n2" score="300"/>
      <rsc_location id="prefer-n3" rsc-pattern=".*" node="n3" score="200"/>
    </constraints>
    <rsc_defaults>
      <meta_attributes id="defaults">
        <nvpair id="defaults-migration-threshold" name="migration-threshold" value="1"/>
      </meta_attributes>
    </rsc_defaults>
  </configuration>
  <status/>
</cib>
