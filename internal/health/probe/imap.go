package probe

import (
	"fmt"
	"strings"

	"geodns/internal/dns/steertxt"
)

// IMAP reads the greeting and upgrades to TLS if the check requires it (RFC 9051 7.1, 6.2.1).
func (r *attempt) IMAP() (string, error) {
	d, err := r.openDialog()
	if err != nil {
		return "", err
	}
	greeting, err := d.line("waiting for the greeting")
	if err != nil {
		return "", err
	}
	// RFC 9051 7.1: the greeting is OK, PREAUTH, or BYE if the server refuses clients.
	if !hasWord(greeting, "* OK") && !hasWord(greeting, "* PREAUTH") {
		return "", fmt.Errorf("unexpected greeting %q", greeting)
	}
	if err := d.expect(greeting); err != nil {
		return "", err
	}
	if r.c.TLS == steertxt.TLSStart {
		if err := d.imapStartTLS(); err != nil {
			return "", err
		}
	}
	d.logout("a2 LOGOUT")
	return greeting, nil
}

func (d *dialog) imapStartTLS() error {
	const doing = "waiting for the reply to STARTTLS"
	if err := d.send("a1 STARTTLS", doing); err != nil {
		return err
	}
	for {
		l, err := d.line(doing)
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(l, "* ") && !hasWord(l, "* BYE"):
			// RFC 9051 7: untagged data may come at any time.
			continue
		case !hasWord(l, "a1 OK"):
			return fmt.Errorf("received %q while %s", l, doing)
		}
		return d.startTLS()
	}
}

// hasWord reports whether line starts with the given words, followed by a space or the end of the
// line. It ignores case.
func hasWord(line, words string) bool {
	n := len(words)
	return len(line) >= n && strings.EqualFold(line[:n], words) && (len(line) == n || line[n] == ' ')
}
