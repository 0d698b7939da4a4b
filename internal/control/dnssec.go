package control

import (
	"context"
	"net/http"
	"os"
	"strings"
	"time"
)

// KeyPhase is the DNSSEC state of a zone.
type KeyPhase string

// The states of a zone that has keys here.
const (
	KeysStandby       KeyPhase = "standby"        // the keys are not in use on this server
	KeysPublishing    KeyPhase = "publishing"     // signed; caches may still hold older answers
	KeysAwaitingDS    KeyPhase = "awaiting-ds"    // the parent has no DS for the key
	KeysSecure        KeyPhase = "secure"         // the parent has the DS
	KeysRollPublish   KeyPhase = "roll-publish"   // a new key is published beside the old one
	KeysRollDS        KeyPhase = "roll-ds"        // the parent is to replace the DS
	KeysRollSign      KeyPhase = "roll-sign"      // the new key signs; caches may hold the old one's signatures
	KeysLeaving       KeyPhase = "leaving"        // the parent is to remove the DS
	KeysOff           KeyPhase = "off"            // not signed
	KeysRollAlgorithm KeyPhase = "roll-algorithm" // a key of another algorithm signs too, but is not published yet
	KeysMoveDS        KeyPhase = "move-ds"        // the parent and the zone's other signer are to add our key
	KeysMoveNS        KeyPhase = "move-ns"        // signed, with the other signer's keys published too
	// KeysChecking is shown while the parent and the name servers are first asked about a zone's keys.
	KeysChecking KeyPhase = "checking"
	// KeysBlocked is shown in place of another state while a local zone cannot be signed.
	KeysBlocked KeyPhase = "blocked"
	// KeysElsewhere is the state of a zone that its primary, or its file, provides with signatures.
	KeysElsewhere KeyPhase = "signed-elsewhere"
)

// KeyPhases returns all states.
func KeyPhases() []KeyPhase {
	return []KeyPhase{
		KeysBlocked, KeysSecure, KeysChecking, KeysPublishing, KeysAwaitingDS, KeysRollAlgorithm, KeysRollPublish, KeysRollDS, KeysRollSign,
		KeysMoveDS, KeysMoveNS, KeysLeaving, KeysElsewhere, KeysStandby, KeysOff,
	}
}

// Signing is the DNSSEC status of a zone.
type Signing struct {
	Zone  string      `json:"zone"`
	State KeyPhase    `json:"state"`
	Since time.Time   `json:"since,omitzero"`
	Keys  []PublicKey `json:"keys"`
	// SignedBy names the primary of fleet.servers, if that signs this copy.
	SignedBy string `json:"signed-by,omitempty"`
	// DS lists the records that the parent should have, and DNSKEY the keys that they stand for. Both
	// are empty until it is safe to submit them.
	DS     []string `json:"ds"`
	DNSKEY []string `json:"dnskey"`
	// ParentDS lists the parent's records at the last check, or is null if they are unknown.
	ParentDS []string `json:"parent-ds"`
	// WaitsFor is what must happen before the next state. Until is set if that only takes time.
	WaitsFor string    `json:"waits-for"`
	Until    time.Time `json:"until,omitzero"`
	Todo     string    `json:"todo"` // what the operator must do, if anything
	// Problems includes remedies. Bogus is set if validating resolvers reject the zone, or part of it.
	Problems []string `json:"problems"`
	Bogus    bool     `json:"bogus"`
	// Expires is when the first signature expires. Overdue is set if it should have been renewed.
	Expires time.Time `json:"expires,omitzero"`
	Overdue bool      `json:"overdue"`
	// KeyOnlyInMemory is set if a restart would lose a key that signs the zone.
	KeyOnlyInMemory bool `json:"-"`
	// Lifetime is how long the signer makes its signatures valid, judging by that of the SOA.
	Lifetime time.Duration `json:"-"`
}

// PublicKey is a key in a zone's DNSKEY set.
type PublicKey struct {
	Tag       uint16 `json:"tag"`
	Algorithm string `json:"algorithm"`
	Role      string `json:"role"` // csk, ksk, zsk, next, old, incoming, outgoing or other
}

// SigningSummary holds the totals of all zones that are signed, or have keys.
type SigningSummary struct {
	States map[KeyPhase]int `json:"states"`
	// ByPrimary counts those in KeysElsewhere that the primary of fleet.servers signs.
	ByPrimary int `json:"by-primary,omitempty"`
	// Expires is when the first signature of any zone expires.
	Expires time.Time `json:"expires,omitzero"`
	// Bogus lists the first zones that validating resolvers reject. Failing lists the first others
	// that are blocked or overdue.
	Bogus   []string `json:"bogus"`
	Failing []string `json:"failing"`
	// Misconfigured lists all bogus zones whose signatures are current. Usually, their DS record is wrong.
	Misconfigured []string `json:"-"`
	// KeysOnlyInMemory lists the zones that have Signing.KeyOnlyInMemory set.
	KeysOnlyInMemory []string `json:"-"`
	// MostUrgent belongs to one of the failing zones, listed or not. It is zero if none of them has signatures.
	MostUrgent Expiry `json:"-"`
}

// KeyFile is a .key or .private file in BIND's format, or another file for an ImportRequest.
type KeyFile struct {
	Name string `json:"name"`
	Text string `json:"text"`
	// BINDState comes with an exported .key file, and holds the key's .state file.
	BINDState string `json:"bind-state,omitempty"`
}

// KeyName returns the name of a key file without .key or .private, and whether it has either suffix.
func KeyName(file string) (string, bool) {
	if name, ok := strings.CutSuffix(file, ".key"); ok {
		return name, true
	}
	return strings.CutSuffix(file, ".private")
}

// ImportRequest is the body of POST /v1/dnssec/import.
type ImportRequest struct {
	Files []KeyFile `json:"files"`
	Force bool      `json:"force"`
	// Zone is needed for private keys that come without a .key file.
	Zone string `json:"zone,omitempty"`
	// OtherSigner is set if the files hold the DNSKEY records of a signer that keeps its private keys.
	OtherSigner bool `json:"other-signer,omitempty"`
}

// RollRequest is the body of POST /v1/zones/NAME/dnssec/roll.
type RollRequest struct {
	Algorithm string `json:"algorithm,omitempty"`
}

// KeyCommands is the set of DNSSEC operations. Methods may be called concurrently.
type KeyCommands interface {
	// Signings returns the status of all zones that are signed, or have keys.
	Signings() []Signing
	// Signing checks a zone's name servers and parent, and returns its status.
	Signing(zone string) (Signing, error)
	// DS is like Signing, but fails if no DS may be submitted yet, unless force is set.
	DS(zone string, force bool) (Signing, error)
	// RollAlgorithm begins to replace a zone's keys, with one of the same algorithm if none is named.
	RollAlgorithm(zone, algorithm string) (Signing, error)
	// ConfirmKeys stands in for a check that the server cannot make. With force, it overrules the DS.
	ConfirmKeys(zone string, force bool) (Signing, error)
	// Off asks the parent to remove the DS. With force, it stops signing at once.
	Off(zone string, force bool) (Signing, error)
	// Resign renews the signatures that are due, although the clock seems wrong.
	Resign(zone string) (Signing, error)
	// Import installs the keys of one zone, and Export returns them.
	Import(ImportRequest) (Signing, error)
	Export(zone string) ([]KeyFile, error)
}

const pathImport = "/v1/dnssec/import"

func (h *Handlers) keyRoutes() map[string]route {
	forcible := func(what string, do func(KeyCommands, string, bool) (Signing, error)) route {
		return postZone(h, what, func(_ Commands, zone string, o options, _ string) (Signing, error) {
			return do(h.Keys, zone, o.Force)
		}, exampleReload, (*options).logAttrs)
	}
	roll := postZone(h, "dnssec roll", func(_ Commands, zone string, o RollRequest, _ string) (Signing, error) {
		return h.Keys.RollAlgorithm(zone, o.Algorithm)
	}, `{"algorithm": "ed25519"}, or empty`, func(o *RollRequest) []any { return []any{"algorithm", o.Algorithm} })
	export := keyRoute(h, "dnssec export", KeyCommands.Export)
	return map[string]route{
		"/v1/dnssec":                  get(func(*http.Request) (any, error) { return h.Keys.Signings(), nil }),
		zonePrefix + "dnssec":         {http.MethodGet, h.checkSigning},
		zonePrefix + "dnssec/ds":      forcible("dnssec ds", KeyCommands.DS),
		zonePrefix + "dnssec/off":     forcible("dnssec off", KeyCommands.Off),
		zonePrefix + "dnssec/roll":    roll,
		zonePrefix + "dnssec/confirm": forcible("dnssec confirm", KeyCommands.ConfirmKeys),
		zonePrefix + "dnssec/resign":  keyRoute(h, "dnssec resign", KeyCommands.Resign),
		zonePrefix + "dnssec/export": {http.MethodPost, func(w http.ResponseWriter, r *http.Request) {
			// The socket's group may give commands, but cannot read the key directory.
			who, _ := r.Context().Value(peerKey{}).(peer)
			privileged := who != (peer{}) && (who.UID == 0 || int(who.UID) == os.Geteuid())
			if !privileged {
				fail(w, http.StatusForbidden, "only root and the server's user may export private keys; use sudo")
				return
			}
			export.handle(w, r)
		}},
		pathImport: post(h, "dnssec import", func(_ Commands, o ImportRequest) (Signing, error) { return h.Keys.Import(o) },
			`{"files": [{"name": "Kexample.org.+013+12345.key", "text": ".."}]}`,
			func(o *ImportRequest) []any { return []any{"files", len(o.Files), "force", o.Force} }),
	}
}

func keyRoute[Result any](h *Handlers, what string, do func(KeyCommands, string) (Result, error)) route {
	return postZone(h, what, func(_ Commands, zone string, _ struct{}, _ string) (Result, error) { return do(h.Keys, zone) },
		"{}, or empty", nil)
}

// checkSigning may take longer than other reads, because it waits several times for a name server that is down.
func (h *Handlers) checkSigning(w http.ResponseWriter, r *http.Request) {
	allowSlowResponse(w)
	s, err := h.Keys.Signing(r.PathValue("name"))
	respond(w, s, err)
}

// Signings returns the DNSSEC status of all zones that are signed, or have keys.
func (c *Client) Signings(ctx context.Context) (list []Signing, err error) {
	return list, c.do(ctx, http.MethodGet, "/v1/dnssec", nil, &list)
}

// Signing returns a zone's DNSSEC status after a fresh check.
func (c *Client) Signing(ctx context.Context, zone string) (s Signing, err error) {
	return s, c.do(ctx, http.MethodGet, zonePath(zone, "dnssec"), nil, &s)
}

// KeyCommand sends the command ds, confirm, resign or off. All but resign accept force.
func (c *Client) KeyCommand(ctx context.Context, command, zone string, force bool) (s Signing, err error) {
	var body any
	if force {
		body = options{force}
	}
	return s, c.do(ctx, http.MethodPost, zonePath(zone, "dnssec/"+command), body, &s)
}

// RollKeys begins a roll-over.
func (c *Client) RollKeys(ctx context.Context, zone string, o RollRequest) (s Signing, err error) {
	return s, c.do(ctx, http.MethodPost, zonePath(zone, "dnssec/roll"), o, &s)
}

// ImportKeys installs the keys of one zone.
func (c *Client) ImportKeys(ctx context.Context, o ImportRequest) (s Signing, err error) {
	return s, c.do(ctx, http.MethodPost, pathImport, o, &s)
}

// ExportKeys returns the files of the keys that sign a zone.
func (c *Client) ExportKeys(ctx context.Context, zone string) (list []KeyFile, err error) {
	return list, c.do(ctx, http.MethodPost, zonePath(zone, "dnssec/export"), nil, &list)
}
