package steertxt

import "time"

// Version selects the defaults of a _steer, _check or _node record. All versions have the same tags.
//
// The parser turns a version into values, so other packages have no need to ask for it. Version 1 stays valid,
// because stored zones have it. There will be no version 3: a bad default of version 2 is corrected in place.
type Version uint8

// Values of Version.
const (
	Version1 Version = iota
	Version2
)

// defaults holds all that differs between the versions.
type defaults struct {
	// _steer. The fields of Steer explain the others.
	needsCheck    bool // check= is required, and accepts none
	builtinChecks bool
	mailNeedsType bool
	maxTTL        uint32
	pickedAnswers int  // applies with pick=weighted or sticky
	ignoresNoMail bool // empty=none is no error for MX records, and has no effect
	widens        bool

	// _node
	probeAddr bool // see Node.ProbeAddr; otherwise Node.TriesAddr applies

	// _check. The fields of Check explain the others.
	timings        [classes]timing
	longTimeouts   bool // timeout= may exceed every=
	flakyOut       bool
	comparesNodes  bool
	fullHelo       bool
	sendsName      bool
	follows        bool
	demotesExpired bool
	comeback       int
	feelsLoad      bool
}

// timing holds the defaults of every=, timeout=, fall= and rise=.
type timing struct {
	every, timeout time.Duration
	fall, rise     int
}

var (
	firstTiming = timing{every: 10 * time.Second, timeout: 2 * time.Second, fall: 3, rise: 2}

	// versions is the table of defaults. tests/bench/README.md has the measurements for http, smtp and icmp.
	versions = [...]defaults{
		Version1: {
			ignoresNoMail: true,
			timings:       [classes]timing{firstTiming, firstTiming, firstTiming, firstTiming, firstTiming, firstTiming},
		},
		Version2: {
			needsCheck:    true,
			builtinChecks: true,
			mailNeedsType: true,
			maxTTL:        30,
			pickedAnswers: 1,
			widens:        true,

			probeAddr: true,

			timings: [classes]timing{
				// A timeout of 2 s lets TCP repeat a lost SYN. A node that flaps stays out, because it needs 30 s to return.
				webClass: {every: time.Second, timeout: 2 * time.Second, fall: 3, rise: 30},
				// Nothing repeats a lost datagram, so it takes one more failure.
				datagramClass: {every: time.Second, timeout: time.Second, fall: 4, rise: 30},
				// Mail servers log and count every connection, and may look up the client before they greet.
				mailClass: {every: 6 * time.Second, timeout: 6 * time.Second, fall: 3, rise: 5},
				portClass: {every: 2 * time.Second, timeout: 2 * time.Second, fall: 3, rise: 15},
				// These report a role or a state, which must apply soon after it returns.
				stateClass:   {every: 2 * time.Second, timeout: 2 * time.Second, fall: 3, rise: 2},
				programClass: {every: 10 * time.Second, timeout: 5 * time.Second, fall: 2, rise: 3},
			},
			longTimeouts:   true,
			flakyOut:       true,
			comparesNodes:  true,
			fullHelo:       true,
			sendsName:      true,
			follows:        true,
			demotesExpired: true,
			comeback:       3,
			feelsLoad:      true,
		},
	}
)

// class groups the check types that have the same default timing.
type class uint8

const (
	webClass class = iota
	datagramClass
	mailClass
	portClass
	stateClass
	programClass
	classes
)

func (v Version) defaults() *defaults { return &versions[v] }

// tag returns the value of v= for a record kind.
func (v Version) tag(record string) string { return record + string('1'+rune(v)) }

// newest returns the last version of a record kind.
func newest(record string) Version {
	switch record {
	case steer, check, node:
		return Version2
	}
	return Version1
}

// timing returns the defaults for the check's type.
func (c *Check) timing() timing { return c.Version.defaults().timings[c.Type.protocol().class] }

// defaultTimeout returns the default of timeout=, which shrinks with every=.
func (c *Check) defaultTimeout() time.Duration {
	standard := c.timing()
	intervals := max(1, standard.timeout/standard.every)
	return min(standard.timeout, intervals*c.Every)
}

// defaultFlaky returns the default of flaky=. It has no effect on a writer or on reported states.
func (c *Check) defaultFlaky() Flaky {
	applies := c.Type.Knows("flaky") && c.Role != RoleWritable
	return Flaky{Out: applies && c.Version.defaults().flakyOut}
}

// setBehaviour applies the defaults that no tag changes directly. The other tags must have been read.
func (c *Check) setBehaviour() {
	d := c.Version.defaults()
	c.SendsName = d.sendsName && (c.Type.Knows("host") || c.TLS != TLSNone)
	c.Follows = d.follows && c.Type.Knows("status") && !c.ExpectsRedirect()
	mayRedirectToTLS := c.Type.protocol().class == webClass
	seesCertificate := c.TLS != TLSNone || mayRedirectToTLS
	clientsVerify := c.Type != CheckSMTP // most senders deliver mail whatever the certificate is
	expiryMatters := seesCertificate && clientsVerify && !c.IgnoresExpiry
	c.DemotesExpired = d.demotesExpired && expiryMatters
	c.Comeback = d.comeback
	class := c.Type.protocol().class
	c.FeelsLoad = d.feelsLoad && class != stateClass && class != programClass
}

// Written says which values of a check's timing the operator wrote. They keep their meaning even if they equal the
// default, which the check's canonical text does not show.
type Written struct{ Every, Rise bool }

// Written returns what the check's record sets itself.
func (c *Check) Written() (w Written) {
	for _, t := range c.Tags {
		w.Every = w.Every || t.Key == "every"
		w.Rise = w.Rise || t.Key == "rise"
	}
	return w
}

// AsksForPage reports whether the check requests a web page as a visitor would, and must spare the node while it does.
func (c *Check) AsksForPage() bool {
	return c.FeelsLoad && (c.Type == CheckHTTP || c.Type == CheckHTTPS)
}

// Connects reports whether the check opens a TCP connection to the node's service.
func (c *Check) Connects() bool { return c.Port != 0 && overTCP(c) && !c.Type.ReportsState() }

// BuiltinCheck returns the check that check=TYPE stands for, if label is a probe type. needs names the
// tag for which the type has no default, if there is one.
func BuiltinCheck(label string, apex []byte) (c Check, needs string, ok bool) {
	if CheckType(label).protocol().name == "" {
		return c, "", false
	}
	c, problems := ParseCheck([]byte("v="+Version2.tag(check)+"; type="+label), Origin{Apex: apex})
	if Failed(problems) {
		needs = problems[0].Tag
	}
	return c, needs, true
}
