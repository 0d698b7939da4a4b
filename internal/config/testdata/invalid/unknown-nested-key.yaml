limits:
  udp_payload: 1232
  speed: 9
xdp: {interfazes: []}
# want 2:3: limits.udp_payload: unknown key; did you mean udp-payload?
# want 3:3: limits.speed: unknown key; valid keys for limits: udp-payload, tcp-clients, tcp-per-client, tcp-idle, tcp-queries, transfer-memory, transfer-zone, zone-file, catalog-zones, updates-per-second, transfers-out, memory
# want 4:7: xdp.interfazes: unknown key; did you mean interfaces?
