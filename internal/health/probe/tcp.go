package probe

import (
	"bytes"
	"fmt"
)

// TCP connects, sends the line in send=, and looks for expect= in the first line that it receives.
func (r *attempt) TCP() (string, error) {
	d, err := r.openDialog()
	if err != nil {
		return "", err
	}
	if r.c.Send != "" {
		if err := d.send(r.c.Send, "sending the line in send="); err != nil {
			return "", err
		}
	}
	if r.c.Expect == "" {
		return "connected", nil
	}
	r.listenFor("waiting for the banner")
	// A prompt has no line ending, so look at the text as it arrives.
	for {
		_, err := d.br.Peek(d.br.Buffered() + 1) // wait for at least one more byte
		text, _ := d.br.Peek(d.br.Buffered())
		if bytes.Contains(text, []byte("\n")) {
			break
		}
		if bytes.Contains(text, []byte(r.c.Expect)) {
			return fmt.Sprintf("banner %s", text), nil
		}
		if err != nil && len(text) == 0 {
			return "", r.failed("waiting for the banner", err)
		}
		if err != nil { // nothing more will come, so judge what has arrived as a line
			break
		}
	}
	banner, err := d.line("waiting for the banner")
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("banner %s", banner), d.expect(banner)
}
