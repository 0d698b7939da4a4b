workers: 1
---
workers: 2
# want 3:1: multiple YAML documents are not supported; remove the "---" line
