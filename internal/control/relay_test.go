package control

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

// The handlers have no commands, so a request that got through would panic.
func TestPrimaryRefusesWhatIsNotRelayable(t *testing.T) {
	requests := map[string]string{
		"/v1/zones/example.org/dnssec/ds/../export": http.MethodPost,
		"/v1/zones/example.org/dnssec%2Fexport":     http.MethodPost,
		"/v1/dnssec/../dnssec/import":               http.MethodPost,
	}
	for path, method := range Routes() {
		aboutKeys := strings.HasSuffix(path, "export") || strings.HasSuffix(path, "import") || path == pathStore
		if aboutKeys || !slices.Contains(relayable, path) {
			requests[strings.ReplaceAll(path, "{name}", "example.org")] = method
		}
	}
	for uri, method := range requests {
		if res, err := new(Handlers).ServeRelayed(t.Context(), "ns2", RelayedRequest{Method: method, URI: uri}, nil); err == nil {
			t.Errorf("%s %s: got status %d, want a refusal", method, uri, res.Status)
		}
	}
}
