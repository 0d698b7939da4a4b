zones: ../valid/zones
site: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
# want 2:7: site: "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa".. is not a valid site name; use the NAME part of a NAME._site record (letters, digits, hyphens and underscores)
