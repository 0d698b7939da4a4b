shrink-limit: 101%
# want 1:15: shrink-limit: "101%" is not a valid percentage; expected 0% to 100%
