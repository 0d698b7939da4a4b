# The configuration of `make samples`: the sample zones beside this file. That target adds the demo
# cluster (docs/guide/demo.md), takes its ports from PORT, and starts with an empty store of its own.
listen: ["127.0.0.1:5353", "[::1]:5353"]
zones: .
store: ../run/geodns.db # what updates and commands have done; make clean forgets it
control: ../run/control.sock # for geodns status --config zones/geodns.yaml
http: 127.0.0.1:8053
geo:
  networks: networks.csv # where the clients of the samples are
checks:
  # What the checks of the databases cite. The password goes to no other address.
  db: {user: geodns, password: sample, networks: [127.0.1.0/24, 127.0.81.0/24, 127.0.82.0/24]}
identity:
  version: geodns
keys: # for trying out: everybody knows these secrets
  - {name: web.farm.example, algorithm: hmac-sha256, secret: "d2ViIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI="}
  - {name: api.farm.example, algorithm: hmac-sha256, secret: "YXBpIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI="}
zone:
  farm.example: # each pool of machines changes its own names, and no others
    updates:
      - {key: web.farm.example, names: [www, "*.web"], types: [A, AAAA]}
      - {key: api.farm.example, names: [api, "*.api"], types: [A, AAAA]}
