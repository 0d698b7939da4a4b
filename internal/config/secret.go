package config

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
)

// hiddenSecret is the placeholder printed instead of a secret.
const hiddenSecret = "(secret)"

// Secret holds a confidential value that fmt, loggers and encoders never print. The value is kept
// in a closure to hide it from reflection too: fmt follows pointers in unexported fields, but not
// functions.
type Secret struct{ octets func() []byte }

// newSecret takes ownership of b.
func newSecret(b []byte) Secret { return Secret{func() []byte { return b }} }

// Reveal returns the secret. Callers must not print or log it.
func (s Secret) Reveal() []byte {
	if s.octets == nil {
		return nil
	}
	return s.octets()
}

// Equal reports whether two secrets are the same.
func (s Secret) Equal(t Secret) bool { return bytes.Equal(s.Reveal(), t.Reveal()) }

// String returns a placeholder instead of the secret.
func (Secret) String() string { return hiddenSecret }

// Format prints a placeholder instead of the secret, regardless of the verb.
func (Secret) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, hiddenSecret) }

// LogValue hides the secret from slog.
func (Secret) LogValue() slog.Value { return slog.StringValue(hiddenSecret) }

// MarshalText hides the secret from JSON, YAML and other text encoders.
func (Secret) MarshalText() ([]byte, error) { return []byte(hiddenSecret), nil }
