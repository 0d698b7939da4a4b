identity:
  version: 9.18
  nsid: true
  id-server: |
    ns1
# want 2:12: identity.version: must be a string, not the number 9.18; put it in quotes: "9.18"
# want 3:9: identity.nsid: must be a string, not true; put it in quotes: "true"
# want 4:14: identity.id-server: must be a string, not a multi-line string
