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
	server := httptest.NewUnstartedServer(http.HandlerFunc(h.checkSigning))
	server.Config.WriteTimeout = time.Nanosecond
	server.Start()
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatalf("a check that outlasts the usual timeout gave %v, want a response", err)
	}
	response.Body.Close()
}
