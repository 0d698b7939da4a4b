//go:build linux

package pull

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestHideCredentials(t *testing.T) {
	for _, tt := range []struct{ settings, message, want string }{
		{"", "cannot access 'https://a:b@forge.example/': 503", "cannot access (remote) 503"},
		{"remote.origin.url=https://git:TOKEN123@forge.example/dns", "git: TOKEN123 has expired", "git: (secret) has expired"},
		{"remote.origin.url=https://TOKEN%2B123@forge.example/dns", "bad TOKEN+123", "bad (secret)"},
		{"remote.origin.url=https://TOKEN123/rest@forge.example/dns", "Could not resolve host: TOKEN123", "Could not resolve host: (secret)"},
		{"remote.origin.url=https://a:TOKEN 123@forge.example/", "'https://a:TOKEN 123@forge.example/' is bad", "(remote) is bad"},
		{"url.https://TOKEN123@forge.example/.insteadof=https://forge.example/", "bad TOKEN123", "bad (secret)"},
		{"remote.origin.url=https://forge.example/dns?a=b&token=TOKEN123", "bad TOKEN123", "bad (secret)"},
		{"credential.helper=!f() { echo password=TOKEN123; }; g", "echo password=TOKEN123; g: not found", "echo password=(secret); g: not found"},
		{"credential.https://forge.example.username=TOKEN123", "bad TOKEN123", "bad (secret)"},
		{"http.extraheader=Authorization: Bearer TOKEN123\ncore.bare=false", "bad TOKEN123", "bad (secret)"},
	} {
		if got := hideCredentials(tt.message, tt.settings); got != tt.want {
			t.Errorf("with %q, hideCredentials(%q) = %q, want %q", tt.settings, tt.message, got, tt.want)
		}
	}
}

func FuzzSplitLogin(f *testing.F) {
	f.Add("me", "a:b@c/d%")
	f.Add("TOKEN", "")
	f.Fuzz(func(t *testing.T, user, password string) {
		address, got := SplitLogin("https://" + url.UserPassword(user, password).String() + "@forge.example:8443/@dns")
		if want := (Login{"https://forge.example:8443", user, password}); got != want || address != want.Server+"/@dns" {
			t.Errorf("got %q and %q, want the URL without its login, and %q", address, got, want)
		}
	})
}

func TestChecksTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endless := make(chan error)
		defer close(endless)
		err := (&Job{Timeout: time.Minute}).await(t.Context(), "0123abcd", func() error { return <-endless })
		if want := "timed out after 1m0s; raise --timeout, which limits every step"; !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("checks that never end: got %v, want %q", err, want)
		}
	})
}
