listen: &l ["127.0.0.1:53"]
http: *l
log:
  <<: {level: info}
# want 1:9: YAML anchors, aliases and merge keys (& * <<) are not supported; write the value out (in quotes, if it begins with & or *)
# want 2:7: YAML anchors, aliases and merge keys (& * <<) are not supported; write the value out (in quotes, if it begins with & or *)
# want 4:3: YAML anchors, aliases and merge keys (& * <<) are not supported; write the value out (in quotes, if it begins with & or *)
