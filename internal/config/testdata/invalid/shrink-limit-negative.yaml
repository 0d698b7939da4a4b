shrink-limit: -1%
# want 1:15: shrink-limit: "-1%" is not a valid percentage; expected 0% to 100%
