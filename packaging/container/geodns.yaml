# A high port needs no capability, and the small image has no /run/geodns for the control socket.
listen: ["0.0.0.0:5353"]
http: 0.0.0.0:8053
zones: /zones
control: /var/lib/geodns/control.sock
