//! Small configurations of every kind that `metronome convert` reads, which tests and the fuzz target damage.

/// The names and texts of the files of five clusters.
pub const SAMPLES: [&[(&str, &str)]; 5] = [
    &[
        (
            "ha.cf",
            "bcast eth0\nnode a b\nping 10.0.0.9\n\
             respawn root /x/ipfail\nstonith_host * baytech 10.0.0.8 u p\n\
             deadtime 9s\n",
        ),
        (
            "haresources",
            "a drbddisk::r0 Filesystem::/dev/drbd0::/data::ext4 10.0.0.1/24/eth0:1/10.0.0.255 web own::1\n\
             b \\\n 10.0.0.2\n",
        ),
    ],
    &[(
        "cluster.conf",
        "<cluster name='x'><clusternodes><clusternode name='a' nodeid='1'><fence><method name='1'><device name='d' \
         port='1'/></method></fence></clusternode><clusternode name='b'/></clusternodes><fencedevices><fencedevice \
         name='d' agent='fence_apc'/></fencedevices><rm><failoverdomains><failoverdomain name='f' \
         ordered='1'><failoverdomainnode name='a' priority='1'/></failoverdomain></failoverdomains><resources><ip \
         address='10.0.0.1/24'/></resources><service name='s' domain='f' recovery='disable'><ip \
         ref='10.0.0.1/24'><clusterfs name='c' device='/dev/c' mountpoint='/c'/></ip></service><vm name='v' \
         depend='service:s' exclusive='1'/></rm></cluster>",
    )],
    &[(
        "n1=keepalived.conf",
        "$X=5\nvrrp_script c {\n script \"pidof x\"\n weight 2\n\
         }\nvrrp_instance V {\n interface eth0\n priority $X\n virtual_ipaddress {\n\
         ~SEQ(i, 1, 2) 10.0.0.$i/24 dev eth1 label eth1:v\n }\n track_script { c }\n\
         }\nvirtual_server 10.0.0.1 80 {\n delay_loop 3\n lb_kind DR\n\
         real_server 10.0.1.1-3 80 {\n HTTP_GET {\n url {\n path /\n }\n }\n }\n\
         }\n",
    )],
    &[
        (
            "corosync.conf",
            "totem {\n token: 5000\n interface {\n ringnumber: 0\n member {\n memberaddr: 10.0.0.1\n }\n }\n\
             }\nservice {\n name: pacemaker\n\
             }\n",
        ),
        (
            "site.crm",
            "node a\nprimitive p lsb:x op monitor interval=5\n\
             ms m p meta master-max=1\nlocation l m 5: a\n\
             property no-quorum-policy=ignore\n",
        ),
    ],
    &[(
        "cib.xml",
        "<cib><configuration><crm_config/><nodes><node id='1' uname='a'/></nodes><resources><master_slave \
         id='m'><instance_attributes id='i'><attributes><nvpair id='n' name='clone_max' \
         value='2'/></attributes></instance_attributes><primitive id='p' class='heartbeat' \
         type='IPaddr'><instance_attributes id='j'><attributes><nvpair id='o' name='1' \
         value='10.0.0.1'/></attributes></instance_attributes></primitive></master_slave><primitive id='q' class='lsb' \
         type='q'/></resources><constraints><rsc_order id='r' from='q' to='m'/><rsc_location id='l' rsc='q'><rule \
         id='s' score='infinity'/></rsc_location></constraints></configuration></cib>",
    )],
];
