package check

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// texts checks DMARC and DKIM records, and the SPF records that receivers ignore.
func (c *checker) texts(n *node) {
	if recs := n.get(wire.TypeSPF); recs != nil {
		c.at("spf-type", recs[0], "mail servers no longer query the SPF record type", "use a TXT record instead (RFC 7208 3.1)")
	}
	recs := n.get(wire.TypeTXT)
	if recs == nil {
		return
	}
	dmarc := 0
	isDMARC := wire.EqualFold(labelAt(n.owner, 0), []byte("_dmarc"))
	isDKIM := wire.EqualFold(labelAt(n.owner, 1), []byte("_domainkey"))
	for _, r := range recs {
		t, _ := wire.JoinText(c.z.data(r))
		if !steer.HiddenRecord(c.z.zone.Relative(n.owner), wire.TypeTXT, c.z.data(r)) {
			c.textSlips(r, t)
			c.spfTypos(n, r, t)
		}
		if isDMARC && bytes.HasPrefix(t, []byte("v=DMARC1")) {
			if dmarc++; dmarc == 2 {
				c.at("dmarc-twice", r, text(n.owner)+" has a second DMARC policy, so both are ignored",
					"keep only one DMARC record (RFC 7489 6.6.3)")
			}
		}
		if isDKIM {
			c.dkim(r, string(t))
		}
	}
}

// textSlips reports characters from a word processor, and an SPF record that lost its spaces. Such
// characters are normal in prose, but not at its start, where they stand for the zone file's quotes.
func (c *checker) textSlips(r recID, t []byte) {
	odd, ok := humanize.FindTypography(string(t))
	first, _, _ := bytes.Cut(t, []byte(" "))
	oneToken := len(t) > 0 && len(first) == len(t) && t[0] < utf8.RuneSelf
	notProse := bytes.Contains(first, []byte("=")) || oneToken
	if ok && (odd.At == 0 || notProse) {
		c.at("text-typography", r, "the text contains "+odd.Found+", which is served as part of it", odd.Remedy)
	}
	if len(t) > 6 && wire.EqualFold(t[:6], []byte("v=spf1")) && !spf.Is(t) && !isNumber(t[6:7]) {
		c.harmAt("spf-spaces", r, mistyped, "receivers ignore this SPF record, because no ordinary space follows v=spf1",
			"put the whole text in one pair of quotes: strings are joined without spaces (RFC 7208 3.3)")
	}
}

// spfTypos reports the typos that are valid SPF, but make receivers ignore a term or the whole record.
func (c *checker) spfTypos(n *node, r recID, t []byte) {
	if term := spf.FindMistypedTerm(t); term != "" {
		c.harmAt(ruleSPFTypo, r, mistyped, fmt.Sprintf("receivers ignore the SPF term %+q, because it has an equals sign", term),
			"write a colon instead (RFC 7208 4.6.1)")
	}
	isSPF := func(other recID) bool { return spf.IsRecord(c.z.data(other)) }
	if spf.HasMistypedVersion(t) && !slices.ContainsFunc(n.get(wire.TypeTXT), isSPF) {
		c.harmAt(ruleSPFTypo, r, mistyped, "receivers ignore this SPF record, because it does not begin with v=spf1",
			"correct its first word, or delete the record (RFC 7208 4.5)")
	}
}

// dkim checks a DKIM key record (RFC 6376 3.6.1).
func (c *checker) dkim(r recID, record string) {
	tags := map[string]string{}
	for part := range strings.SplitSeq(record, ";") {
		if k, v, ok := strings.Cut(part, "="); ok {
			tags[strings.TrimSpace(k)] = strings.Join(strings.Fields(v), "")
		}
	}
	key, ok := tags["p"]
	notDKIM := !ok && tags["v"] != "DKIM1"
	revoked := ok && key == ""
	if notDKIM || revoked {
		return
	}
	if defect := keyDefect(tags["k"], key); defect != "" {
		c.at("dkim-key", r, "the DKIM key is malformed: "+defect,
			"republish the complete key, split into consecutive strings of at most 255 bytes")
	}
}

// keyDefect describes the defect in a public key. It returns "" if the key is valid or of an
// unknown type.
func keyDefect(kind, key string) string {
	if key == "" {
		return "the p= tag is missing"
	}
	raw, err := base64.StdEncoding.DecodeString(key)
	if err != nil {
		return "the p= value is not valid base64"
	}
	switch kind {
	case "", "rsa":
		_, err := x509.ParsePKIXPublicKey(raw)
		if err == nil {
			return ""
		}
		// RFC 6376 3.6.1 specifies RSAPublicKey, although PKIX is used in practice.
		if _, err = x509.ParsePKCS1PublicKey(raw); err != nil {
			return "the p= value is not a complete RSA key"
		}
	case "ed25519": // RFC 8463
		if len(raw) != ed25519.PublicKeySize {
			return fmt.Sprintf("the p= value is %d bytes long, but an Ed25519 key must be %d bytes", len(raw), ed25519.PublicKeySize)
		}
	}
	return ""
}
