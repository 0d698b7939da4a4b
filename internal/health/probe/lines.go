package probe

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
)

const (
	// maxLine is the maximum length of a reply line. RFC 5321 4.5.3.1.5 and RFC 1939 3 allow 512
	// bytes, but IMAP capability lists are longer.
	maxLine = 4096
	// closeGrace is how long to wait for the reply to a logout. It doesn't affect the result.
	closeGrace = 50 * time.Millisecond
)

// dialog is a connection that uses a line-based protocol.
type dialog struct {
	r  *attempt
	c  net.Conn
	br *bufio.Reader
}

// openDialog connects, using implicit TLS if the check requires it.
func (r *attempt) openDialog() (*dialog, error) {
	c, err := r.dial(budgetDialog)
	if err != nil {
		return nil, err
	}
	d := &dialog{r: r, c: c, br: bufio.NewReaderSize(c, maxLine)}
	if r.c.TLS == steertxt.TLSYes {
		err = d.startTLS()
	}
	return d, err
}

// line reads a line and strips its terminator. The end of the stream also ends a line.
func (d *dialog) line(doing string) (string, error) {
	d.r.listenFor(doing)
	b, err := d.br.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return "", fmt.Errorf("received a line of more than %d bytes while %s", maxLine, doing)
	case err != nil && (err != io.EOF || len(b) == 0):
		return "", d.r.failed(doing, err)
	}
	return strings.TrimRight(string(b), "\r\n"), nil
}

func (d *dialog) send(line, doing string) error {
	if _, err := d.c.Write([]byte(line + "\r\n")); err != nil {
		return d.r.failed(doing, err)
	}
	return nil
}

func (d *dialog) expect(banner string) error {
	if want := d.r.c.Expect; !strings.Contains(banner, want) {
		return fmt.Errorf("the banner %q does not contain the expected text %q", banner, want)
	}
	return nil
}

// startTLS secures the connection, at its start or after the server has agreed.
func (d *dialog) startTLS() error {
	// RFC 3207 4.2, RFC 9051 11.1: buffered plain text must not be treated as TLS data.
	if d.br.Buffered() > 0 {
		return errors.New("the server sent extra data in plain text after its reply to STARTTLS")
	}
	c, err := d.r.secure(d.c)
	if err != nil {
		return err
	}
	d.c = c
	d.br.Reset(c)
	return nil
}

// logout sends the logout command and waits briefly for the reply, because some servers log
// abrupt disconnects. On a held connection the command is buffered until close.
func (d *dialog) logout(line string) {
	d.r.settle()
	if d.send(line, "logging out") != nil || d.r.hold {
		return
	}
	d.awaitFarewell()
}

// awaitFarewell briefly waits for the reply to a logout.
func (d *dialog) awaitFarewell() {
	if d.c.SetReadDeadline(time.Now().Add(closeGrace)) == nil {
		_, _ = d.br.ReadSlice('\n')
	}
}
