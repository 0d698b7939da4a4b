---
# Keys without values keep their defaults.
listen:
workers: ~
zones: zones
control: null
zone: {cluster.example: {serial: auto, updates: []}}
log:
limits: {}
transfer: {allow: [], notify: ~}
catalog: {produce: "", consume: []}
xdp:
  interfaces: []
