# A secret in place of its file's name is not repeated.
cookies: {secret-file: 000102030405060708090a0b0c0d0e0f}
tls: {listen: ["127.0.0.1:853"], certificate: c.pem, key: SECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRET}
# want 2:24: cookies.secret-file: file not found; generate a secret with "openssl rand -hex 16"
# want 3:47: tls.certificate: testdata/invalid/c.pem: file not found; specify a PEM file
# want 3:59: tls.key: file not found; specify a PEM file
