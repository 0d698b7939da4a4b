package config

import (
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
)

const receiverExample = "{name: chat, url-file: chat.secret}"

// Notifications holds the "notifications" section.
type Notifications struct {
	// Wait is how long an incident must last, or be over, before a message is sent (wait: 30s).
	Wait      time.Duration
	Receivers []Receiver // receivers: []
}

// Receiver is a webhook or a command.
type Receiver struct {
	Name    string
	Command []string
	URLFile string
	URL     Secret // empty unless Load has found one in URLFile
}

func notificationsSection(c *Notifications) field {
	form := aList(aMapping(receiverFields(&Receiver{}), "name"))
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
	)
}

func receiverFields(to *Receiver) []field {
	return []field{text("name", &to.Name, maxCheckName), reread(path("url-file", &to.URLFile, false)), command("command", &to.Command)}
}

func readReceiver(r *reader, key string, n ast.Node) (to Receiver, ok bool) {
	switch valid := r.secretMapping(key, n, receiverFields(&to), receiverExample); {
	case !valid:
	case !isCheckName(to.Name):
		r.fail(key, n, "needs a name of letters, digits, hyphens, underscores or dots, as in %s", receiverExample)
	case (to.URLFile == "") == (to.Command == nil):
		r.fail(key, n, `must set either "url-file" or "command"`)
	default:
		return to, true
	}
	return to, false
}

// readReceivers reads the URLs and checks the programs.
func readReceivers(r *reader, list []Receiver) {
	if len(r.errs) > 0 {
		return // entries with errors are missing from the list
	}
	defer tolerate(r, 0)
	const remedy = "put the webhook's URL into a file that only the server can read, and keep it out of git"
	for i, to := range list {
		key := item("notifications.receivers", i)
		if to.Command != nil {
			r.checkProgram(key, to.Command)
		} else if data, ok := r.secretFile(key+".url-file", to.URLFile, remedy); ok {
			if text := strings.TrimSpace(string(data)); isWebURL(text) {
				list[i].URL = newSecret([]byte(text))
				r.warnTypography(key+".url-file", to.URLFile, text)
				if strings.Contains(text, " ") {
					r.warnKey(key+".url-file", "the URL in %s contains a space; remove any comment after it", to.URLFile)
				}
			} else {
				r.failKey(key+".url-file", "%s must contain one URL that begins with https:// or http://", to.URLFile)
			}
		}
	}
}
