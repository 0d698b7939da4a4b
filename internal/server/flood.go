package server

import (
	"encoding/binary"
	"net/netip"
	"sync/atomic"
	"time"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/server/cookie"
	"geodns/internal/server/rrl"
	"geodns/internal/server/verified"
)

const (
	// smallResponse is the size in octets up to which a response amplifies little.
	smallResponse = 300
	// verifiedFactor multiplies the limits of verified clients. Bots can get cookies too.
	verifiedFactor = 5
	// answerKind marks the category of a positive answer, whose lower bits hold the record type.
	answerKind = 1 << 16
	// reportEvery is the minimum interval between log lines about rate limiting.
	reportEvery = 10 * time.Second
)

// defences holds the server's state for withstanding floods.
type defences struct {
	accounts *rrl.Table
	verified *verified.Set
	policy   atomic.Pointer[floodPolicy]
	// secret signs cookies if none is configured.
	secret [16]byte
	// limited is a network that was limited since the last report, as from addr.network, or 0.
	limited   atomic.Uint64
	balancers balancers
}

// floodPolicy is the immutable form of the settings. A worker loads it once per batch. The zero
// value disables cookies and rate limiting.
type floodPolicy struct {
	mode            config.RRLMode
	cost, smallCost uint64
	exempt          []netip.Prefix
	secrets         cookie.Secrets
}

// SetFloodPolicy applies the settings for rate limiting and cookies. It may be called at any time.
func (s *Server) SetFloodPolicy(limits config.RRL, cookies config.Cookies) {
	p := &floodPolicy{mode: limits.Mode, exempt: limits.Exempt}
	if p.mode != config.RRLOff {
		p.cost, p.smallCost = rrl.Cost(limits.Rate), rrl.Cost(limits.SmallRate)
	}
	if cookies.Enabled {
		for _, secret := range cookies.Secrets {
			p.secrets = append(p.secrets, [16]byte(secret.Reveal()))
		}
		if p.secrets == nil {
			p.secrets = cookie.Secrets{s.defences.secret}
		}
	}
	s.defences.policy.Store(p)
}

// CookieSecret returns the random secret that signs cookies if none is configured.
func (s *Server) CookieSecret() [16]byte { return s.defences.secret }

// SetCookieSecret replaces the random secret and restores the initial flood policy. Call it before
// Serve.
func (s *Server) SetCookieSecret(secret [16]byte) {
	s.defences.secret = secret
	s.SetFloodPolicy(s.cfg.RRL, s.cfg.Cookies)
}

// checkCookie prepares the response's cookie, and reports whether the request had a valid one.
func (w *worker) checkCookie(from *addr) (valid bool) {
	a := w.answers
	a.response.Cookie = nil
	option := a.query.EDNS.Cookie
	if len(option) == 0 || w.policy.secrets == nil {
		return false
	}
	a.response.Cookie = a.cookie[:]
	switch valid = w.policy.secrets.Respond(&a.cookie, option, from.octets(), uint32(w.now/1e9)); {
	case valid:
		w.count(CookiesValid)
		w.defences.verified.Add(verified.Client(from.octets()))
	case len(option) == cookie.ClientSize:
		w.count(CookiesNew)
	default:
		// RFC 7873 5.2.4 allows a normal response, but 5.4 doesn't if the query only checks the cookie.
		w.count(CookiesInvalid)
		if a.query.QuestionLen == 0 && a.reply.Rcode == wire.RcodeNoError {
			a.reply.Rcode = wire.RcodeBadCookie
		}
	}
	return valid
}

// findAccount returns the rate limiting key for the reply.
func (w *worker) findAccount(from *addr, validCookie bool) uint64 {
	kind, name := w.answers.category()
	if validCookie {
		kind |= 1 << 32 // a separate account, which forged queries cannot exhaust
	}
	if p := w.answers.query; p.account != 0 && kind == answerKind|uint64(p.Type) && len(name) == p.Name.Len {
		return p.account
	}
	return w.loadAccount(from, kind, name)
}

// loadAccount returns a rate limiting key. The tables are too large for the CPU cache, so it starts
// loading the entries that limited will probably need.
func (w *worker) loadAccount(from *addr, kind uint64, name []byte) uint64 {
	d := w.defences
	key := d.accounts.Key(from.network(), kind, name)
	if !w.sampler.Skipping() {
		d.verified.Prefetch(verified.Client(from.octets()))
		d.accounts.Prefetch(key)
	}
	return key
}

// limited counts a UDP response of the given size, and reports whether it must be truncated.
func (w *worker) limited(from *addr, key uint64, size int, validCookie bool) bool {
	p, d := w.policy, w.defences
	const small, known = 1, 2 // these select separate accounts; see rrl.Table.Prefetch
	cost := p.cost
	if size <= smallResponse {
		key, cost = key^small, p.smallCost
	}
	// The sampler treats every client as unverified, which saves the lookup and errs towards charging.
	if !w.sampler.MustCharge(key, cost, w.now) {
		return false
	}
	// An IPv6 client is verified as a whole /56, which proves nothing about this address.
	if validCookie || (from.v4 && d.verified.Has(verified.Client(from.octets()))) {
		key, cost = key^known, cost/verifiedFactor
	}
	if d.accounts.Charge(key, cost, w.now) {
		return false
	}
	if from.in(p.exempt) {
		return false
	}
	w.count(RateLimited)
	if d.limited.Load() == 0 {
		d.limited.Store(from.network())
	}
	return p.mode == config.RRLOn
}

// category returns what similar responses have in common, as in BIND. It leaves out everything that
// an attacker can vary while still getting the same large response.
func (a *answerer) category() (kind uint64, name []byte) {
	const failure, noData, nxDomain, referral = 0, 2 << 16, 3 << 16, 4 << 16
	r := a.reply
	switch a.outcome {
	case resolver.Answered, resolver.Outside, resolver.Loop:
		if n := len(r.Answer); n > 0 {
			return answerKind | uint64(r.Answer[n-1].Type), a.resolver.Matched()
		}
	case resolver.NoData:
		return noData, a.resolver.Matched()
	case resolver.Referral:
		return referral, a.resolver.Matched()
	case resolver.NXDomain:
		return nxDomain, a.resolver.Apex()
	}
	return failure, nil
}

// network returns the client's /24 or /56, with that length in the lowest octet.
func (a *addr) network() uint64 {
	high := binary.BigEndian.Uint64(a.ip[:])
	if a.v4 {
		return high>>40<<40 | 24
	}
	return high>>8<<8 | 56
}

// prefixOf is the inverse of addr.network.
func prefixOf(network uint64) netip.Prefix {
	a := addr{v4: byte(network) == 24}
	binary.BigEndian.PutUint64(a.ip[:], network>>8<<8)
	return netip.PrefixFrom(a.addrPort().Addr(), int(byte(network)))
}

// tendDefences does the work that must stay off the query path, until the server stops.
func (s *Server) tendDefences() {
	report, age := time.Tick(reportEvery), time.Tick(verified.AgeEvery)
	var reported uint64
	for {
		select {
		case <-s.done:
			return
		case <-age:
			s.defences.verified.Age()
		case <-report:
			s.pool.trim()
			s.reportBalancers()
			if network := s.defences.limited.Swap(0); network != 0 {
				total := s.Counters()[RateLimited]
				s.log.Warn("responses exceeded the rate limit", "event", "rate-limited", "responses", total-reported,
					"example", prefixOf(network).String(), "truncated", s.defences.policy.Load().mode == config.RRLOn,
					"remedy", "if this is a legitimate resolver, add its network to rrl.exempt")
				reported = total
			}
		}
	}
}
