zones: ../valid/zones
site: lon._site
# want 2:7: site: "lon._site" is not a valid site name; use the NAME part of a NAME._site record (letters, digits, hyphens and underscores)
