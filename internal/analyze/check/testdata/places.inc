x A 192.0.2.3

bad_host A 192.0.2.4 ; want host-name
