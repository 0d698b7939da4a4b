package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"geodns/internal/base/bulkinput"
)

// maxTokenFile limits what is read of a token file, in bytes.
const maxTokenFile = 4096

// token returns the first line of the token file, or else the token in the environment.
func (n *network) token() (string, error) {
	text, source := os.Getenv("GEODNS_TOKEN"), "GEODNS_TOKEN"
	if file := cmp.Or(n.TokenFile, os.Getenv("GEODNS_TOKEN_FILE")); file != "" {
		f, err := os.Open(file)
		if err != nil { // the name is not shown, because it may be the token itself
			return "", fmt.Errorf("cannot open the token file: %w", errors.Unwrap(err))
		}
		defer f.Close()
		data, err := io.ReadAll(io.LimitReader(bulkinput.Text(f), maxTokenFile))
		if err != nil {
			return "", fmt.Errorf("cannot read the token: %w", err)
		}
		text, source = string(data), file
	} else if text == "" {
		return "", Usagef("no token is given; use --token-file, or set GEODNS_TOKEN")
	}
	text, _, _ = strings.Cut(strings.TrimSpace(text), "\n")
	if text = strings.TrimSpace(text); text == "" || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("%s does not begin with a token; put the first line of geodns api token there", source)
	}
	return text, nil
}
