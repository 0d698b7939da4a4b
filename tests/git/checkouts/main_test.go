package checkouts

import (
	"os"
	"testing"

	"geodns/tests/harness"
)

func TestMain(m *testing.M) {
	if code, done := harness.Confine(); done {
		os.Exit(code)
	}
	m.Run()
}
