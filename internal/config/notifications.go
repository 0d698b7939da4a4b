package config

import (
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/goccy/go-yaml/ast"
)

const receiverExample = "{name: chat, url-file: chat.secret}"

// Notifications holds the "notifications" section.
type Notifications struct {
	// Wait is how long an incident must last, or be over, before a message is sent (wait: 30s).
	Wait      time.Duration
	Receivers []Receiver // receivers: []
	Heartbeat Heartbeat  // heartbeat-url-file: ""
}

// Heartbeat is the URL that tells an outside service that the server runs.
type Heartbeat struct {
	File string
	URL  Secret
}

// ReceiverFormat names the service whose API a webhook has.
type ReceiverFormat string

// The formats. A receiver without one has FormatGeodns.
const (
	FormatGeodns       ReceiverFormat = "geodns"
	FormatPagerDuty    ReceiverFormat = "pagerduty"
	FormatAlertmanager ReceiverFormat = "alertmanager"
	FormatNtfy         ReceiverFormat = "ntfy"
)

// Receiver is a webhook or a command.
type Receiver struct {
	Name       string
	Command    []string
	URLFile    string
	URL        Secret // empty unless Load has found one in URLFile
	Format     ReceiverFormat
	Level      string // the lowest that it gets; "" is like notice
	SecretFile string
	Secret     Secret // empty unless Load has found one in SecretFile
}

// HasToken reports whether the secret goes into the Authorization header.
func (to Receiver) HasToken() bool {
	return to.SecretFile != "" && to.Command == nil && to.Format != FormatPagerDuty
}

func notificationsSection(c *Notifications) field {
	form := aList(aMapping(receiverFields(&Receiver{}), "name"))
	heartbeat := reread(path("heartbeat-url-file", &c.Heartbeat.File, true))
	heartbeat.value = &c.Heartbeat // so that a reload notices a new URL
	return section("notifications",
		duration("wait", &c.Wait, time.Second, time.Hour),
		field{name: "receivers", value: &c.Receivers, shape: form, read: func(r *reader, key string, n ast.Node) {
			list, ok := n.(*ast.SequenceNode)
			if !ok { // the value is not shown, because it may be a URL
				r.fail(key, n, "must be a list such as [%s]", receiverExample)
				return
			}
			names := firstSeen{}
			for i, n := range list.Values {
				if to, ok := readReceiver(r, item(key, i), n); ok && !names.duplicate(r, key, n, to.Name) {
					c.Receivers = append(c.Receivers, to)
				}
			}
		}},
		heartbeat,
	)
}

func receiverFields(to *Receiver) []field {
	return []field{
		text("name", &to.Name, maxCheckName),
		reread(path("url-file", &to.URLFile, false)),
		command("command", &to.Command),
		choice("format", &to.Format, "geodns, pagerduty, alertmanager, ntfy", FormatGeodns, FormatPagerDuty, FormatAlertmanager, FormatNtfy),
		choice("level", &to.Level, "notice, warning, critical", "notice", "warning", "critical"),
		reread(path("secret-file", &to.SecretFile, false)),
	}
}

func readReceiver(r *reader, key string, n ast.Node) (to Receiver, ok bool) {
	switch valid := r.secretMapping(key, n, receiverFields(&to), receiverExample); {
	case !valid:
	case !isCheckName(to.Name):
		r.fail(key, n, "needs a name of letters, digits, hyphens, underscores or dots, as in %s", receiverExample)
	case (to.URLFile == "") == (to.Command == nil):
		r.fail(key, n, `must set either "url-file" or "command"`)
	case to.Command != nil && to.Format != "" && to.Format != FormatGeodns:
		r.fail(key, n, `a command always gets the format geodns; remove "format", or use "url-file"`)
	default:
		return to, true
	}
	return to, false
}

// readNotificationFiles reads the URLs and secrets, and checks the programs.
func readNotificationFiles(r *reader, c *Notifications) {
	if len(r.errs) > 0 {
		return // entries with errors are missing from the list
	}
	defer tolerate(r, 0)
	for i := range c.Receivers {
		to := &c.Receivers[i]
		key := item("notifications.receivers", i)
		if to.Command != nil {
			r.checkProgram(key, to.Command)
		}
		to.URL = readURLFile(r, key+".url-file", to.URLFile)
		to.Secret = readReceiverSecret(r, key+".secret-file", to)
		if to.Format == FormatPagerDuty && to.SecretFile == "" { // no error, because a relay may add the key
			r.warnKey(key+".format", `PagerDuty refuses events without an integration key; put it into a file, and set "secret-file"`)
		}
	}
	c.Heartbeat.URL = readURLFile(r, "notifications.heartbeat-url-file", c.Heartbeat.File)
}

func readURLFile(r *reader, key, file string) Secret {
	data, ok := r.secretFile(key, file, "put the webhook's URL into a file that only the server can read, and keep it out of git")
	if !ok {
		return Secret{}
	}
	text := strings.TrimSpace(string(data))
	if !isWebURL(text) {
		r.failKey(key, "%s must contain one URL that begins with https:// or http://", file)
		return Secret{}
	}
	r.warnTypography(key, file, text)
	if strings.Contains(text, " ") {
		r.warnKey(key, "the URL in %s contains a space; remove any comment after it", file)
	}
	return newSecret([]byte(text))
}

func readReceiverSecret(r *reader, key string, to *Receiver) Secret {
	data, ok := r.secretFile(key, to.SecretFile, "put the secret into a file that only the server can read, and keep it out of git")
	text := strings.TrimSpace(string(data))
	address, err := url.Parse(string(to.URL.Reveal()))
	switch {
	case !ok:
	case text == "" || strings.ContainsFunc(text, unicode.IsControl):
		r.failKey(key, "%s must contain the secret on one line, and nothing else", to.SecretFile)
	case to.HasToken() && err == nil && address.User != nil:
		r.failKey(key, `the URL in %s already has a login; remove either that or "secret-file"`, to.URLFile)
	default:
		r.warnTypography(key, to.SecretFile, text)
		return newSecret([]byte(text))
	}
	return Secret{}
}
