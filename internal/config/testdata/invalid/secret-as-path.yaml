# A secret in place of its file's name is not repeated.
cookies: {secret-file: 000102030405060708090a0b0c0d0e0f}
# want 2:24: cookies.secret-file: file not found; generate a secret with "openssl rand -hex 16"
