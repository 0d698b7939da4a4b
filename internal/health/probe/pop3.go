package probe

import (
	"fmt"

	"geodns/internal/dns/steertxt"
)

// POP3 reads the greeting and upgrades to TLS if the check requires it (RFC 1939 4, RFC 2595 4).
func (r *attempt) POP3() (string, error) {
	d, err := r.openDialog()
	if err != nil {
		return "", err
	}
	greeting, err := d.positive("waiting for the greeting")
	if err == nil {
		err = d.expect(greeting)
	}
	if err != nil {
		return "", err
	}
	if r.c.TLS == steertxt.TLSStart {
		const doing = "waiting for the reply to STLS"
		if err := d.send("STLS", doing); err != nil {
			return "", err
		}
		if _, err := d.positive(doing); err != nil {
			return "", err
		}
		if err := d.startTLS(); err != nil {
			return "", err
		}
	}
	d.logout("QUIT")
	return greeting, nil
}

// positive reads a status line (RFC 1939 3), which must be +OK.
func (d *dialog) positive(doing string) (string, error) {
	l, err := d.line(doing)
	if err != nil {
		return "", err
	}
	if !hasWord(l, "+OK") {
		return "", fmt.Errorf("received %q while %s", l, doing)
	}
	return l, nil
}
