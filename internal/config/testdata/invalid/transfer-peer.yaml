zones: ../valid/zones
transfer: {allow: [{strip: true}, {peer: 192.0.2.1, strip: 1}, {peer: "key:none.", strip: true}], notify: [{key: none.}, {to: "192.0.2.1:53", key: none.}], max: 0}
keys: [{name: farm., algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}]
# want 2:20: transfer.allow[0]: "peer" is missing; add it, as in {peer: 192.0.2.1, strip: true}
# want 2:60: transfer.allow[1].strip: must be true or false, not the number 1
# want 2:71: transfer.allow: unknown key none.; known keys: farm.
# want 2:108: transfer.notify[0]: address is missing; add it, as in {to: "192.0.2.1:53"}
# want 2:114: transfer.notify[0].key: unknown key none.; known keys: farm.
# want 2:148: transfer.notify[1].key: unknown key none.; known keys: farm.
# want 2:162: transfer.max: 0 is out of range; it must be from 1 to 1000
