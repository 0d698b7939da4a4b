# A high port needs no capability, and /var/lib/geodns is the only writable directory.
listen: ["0.0.0.0:5353"]
http: 0.0.0.0:8053
zones: /zones
control: /var/lib/geodns/control.sock
