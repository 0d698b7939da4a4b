package control

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

type checkedKeys struct{ KeyCommands }

func (checkedKeys) Signing(string) (Signing, error) { return Signing{}, nil }

// Regression: while a name server was down, geodns dnssec status ZONE could end with EOF.
func TestSigningOutlastsWriteTimeout(t *testing.T) {
	h := &Handlers{Keys: checkedKeys{}}
	server := httptest.NewUnstartedServer(h.Handler())
	server.Config.WriteTimeout = time.Nanosecond
	server.Start()
	defer server.Close()
	response, err := server.Client().Get(server.URL + "/v1/zones/example.org/dnssec")
	if err != nil {
		t.Fatalf("a check that outlasts the usual timeout gave %v, want a response", err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("got the status %s, want 200", response.Status)
	}
}
