package config

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
)

// This file warns of the slips of copying and pasting that leave a file valid, but change its meaning.

// warnTypography warns of a character in a secret that its author cannot see, or did not type.
func (r *reader) warnTypography(key, file, secret string) {
	if odd, ok := humanize.FindTypography(secret); ok && !odd.Prose {
		r.warnKey(key, "%s contains %s, which is sent as part of the secret; retype the text", file, odd.Found)
	}
}

// warnSkippedCertificates warns if a PEM file has certificates that cannot be read. The decoder skips them
// silently, as when a file without a final line break has had another appended.
func (r *reader) warnSkippedCertificates(key, file string) {
	data, _ := readSmallFile(file) // an error is reported where the file is loaded
	data = bulkinput.Decode(data)
	readable := 0
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			readable++
		}
	}
	if begun := bytes.Count(data, []byte("-----BEGIN CERTIFICATE-----")); 0 < readable && readable < begun {
		r.warnKey(key, "%s: only %d of its %d certificates can be read; each must be complete, with BEGIN and END on lines of their own",
			file, readable, begun)
	}
}
