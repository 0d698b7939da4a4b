# The script build runs MkDocs with this file. hooks.py takes the sidebar from docs/README.md and docs/topics.md.
site_name: geodns manual
docs_dir: !ENV MANUAL
use_directory_urls: false # a browser does not open index.html for a directory on the disk
hooks: [hooks.py]
theme:
  name: material
  custom_dir: theme
  font: false # it would come from Google
plugins:
  - search:
      separator: '[\s\-=;,|]+' # finds "manual" in "failback=manual;"
extra_css: [manual.css]
