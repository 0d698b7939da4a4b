package api

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
)

// needs returns the key of a token that opens a route, and whether t has it. It returns "" for a path that
// the API does not serve. docs/openapi.yaml describes the same routes.
func needs(t *config.Token, path string) (key string, has bool) {
	switch path {
	case "/v1/drain", "/v1/undrain", "/v1/switch-off":
		return "drain", len(t.Drain) > 0
	case "/v1/failback":
		return "failback", t.Failback
	case "/v1/status", "/v1/peers", "/v1/explain", "/v1/history":
		return "status", t.Status
	}
	return "", false
}

// token returns the token that a request presents, or nil.
func (s *Server) token(r *http.Request) (found *config.Token) {
	scheme, text, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") { // RFC 9110 11.1: the scheme is case-insensitive
		return nil
	}
	sum, tokens := sha256.Sum256([]byte(strings.TrimSpace(text))), s.Settings.Config().API.Tokens
	for i := range tokens {
		if subtle.ConstantTimeCompare(sum[:], tokens[i].SHA256[:]) == 1 {
			found = &tokens[i]
		}
	}
	return found
}

func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	from, t := addressOf(r.RemoteAddr), s.token(r)
	if t == nil {
		s.refuseStranger(w, from)
		return
	}
	s.running.Add(1)
	defer s.running.Add(-1)
	g := &grant{Backend: s.Backend, token: t, log: s.Log.With("token", t.Name, "peer", from)}
	switch key, has := needs(t, r.URL.Path); {
	case t.From != nil && !slices.ContainsFunc(t.From, func(p netip.Prefix) bool { return p.Contains(from) }):
		g.forbid(`may not be used from %s; add that address to its "from"`, from).Write(w)
	case key == "":
		g.forbid("may not use this route: it needs the control socket, or does not exist").Write(w)
	case !has:
		g.forbid("may not use %s; add %q to its entry in api.tokens", r.URL.Path, key).Write(w)
	default:
		if primary := s.Backend.OwnPrimary(); key == "status" && primary != "" {
			w.Header().Set(control.PrimaryHeader, primary)
		}
		if term, primary := s.Backend.Term(); term != 0 {
			w.Header().Set(control.TermHeader, fmt.Sprintf("%d %s", term, primary))
		}
		h := control.Handlers{Commands: g, Log: s.Log, Caller: []any{"token", t.Name, "peer", from}}
		h.Handler().ServeHTTP(w, r)
	}
}

// refuseStranger answers a request without a valid token. Valid ones from the same address still work, so a
// job with a revoked token can't lock out the person on call.
func (s *Server) refuseStranger(w http.ResponseWriter, from netip.Addr) {
	limited, log := s.attempts.fail(from, time.Now())
	const text = "the token is missing or not valid; send one of api.tokens as Authorization: Bearer"
	refusal := control.Refusal{Status: http.StatusUnauthorized, Text: text}
	w.Header().Set("WWW-Authenticate", "Bearer")
	if limited {
		refusal.Status = http.StatusTooManyRequests
		refusal.Text = fmt.Sprintf("more than %d failed attempts in a minute: %s", maxFailures, text)
		w.Header().Set("Retry-After", "60")
		time.Sleep(penalty)
	}
	if log {
		s.Log.Warn("remote command refused: the token is missing or not valid", "event", "api-unauthorized",
			"peer", from, "limited", limited)
	}
	refusal.Write(w)
}
