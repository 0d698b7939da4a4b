workers: !!int "4"
# want 1:10: YAML tags (!) are not supported; remove the tag, or quote the value
