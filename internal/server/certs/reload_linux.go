package certs

import (
	"bytes"
	"log/slog"
	"slices"

	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/server"
)

// Reload applies the reloaded TLS settings and reports whether the certificate changed. If the new
// certificate is unusable, the old one stays in use and the reload continues.
func (c *Current) Reload(s *server.Server, log *slog.Logger, r *control.Reload, cfg, running *config.Config) (renewed bool) {
	warn := func(text string, err error) {
		log.Error(text, "event", "tls-reload-failed", "error", err)
		r.Warnings = append(r.Warnings, text+": "+err.Error())
	}
	old := c.current.Load()
	cert, err := Load(cfg)
	switch {
	case err == nil:
		c.refused.Store(nil)
		r.Warnings = append(r.Warnings, logValidity(log, cfg.TLS, cert)...)
	case old == nil:
		warn("TLS not enabled: cannot load the certificate", err)
		cfg.TLS = running.TLS
		return false
	default:
		text := "cannot reload the TLS certificate, keeping the previous one"
		warn(text, err)
		text += ": " + err.Error()
		c.refused.Store(&text)
		cert = old
	}
	if cert != nil {
		s.SetCertificate(cert)
	}
	if !slices.Equal(cfg.TLS.Listen, running.TLS.Listen) {
		if err := s.ListenTLS(cfg.TLS.Listen); err != nil {
			warn("cannot change the TLS listen addresses", server.ExplainBind(err))
			cfg.TLS.Listen = running.TLS.Listen
		}
	}
	c.uses.Store(new(cfg.TLS))
	c.current.Store(cert)
	return old != nil && cert != nil && !slices.EqualFunc(old.Certificate, cert.Certificate, bytes.Equal)
}
