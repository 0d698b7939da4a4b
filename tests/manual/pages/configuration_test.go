package pages

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

const keyReferenceIntro = `# Configuration keys

Read this page when you need to look up a key of geodns.yaml. It is generated from the comments in the
[sample file](geodns.yaml).

A heading with a dot, such as [log.level](#loglevel), stands for a nested key. In a heading, [] stands for an entry of a
list, and NAME for a name that you choose.

A relative path starts at the directory of geodns.yaml. An unknown key is an error. A key without a value keeps its default.

%s

## Keys that need a restart

geodns reads the following keys only when it starts: %s.

If you change such a key, "geodns reload" exits with 1, and "geodns status" shows "restart required". To apply the
change, run ["geodns upgrade"](upgrade.md). That command restarts the server while it keeps answering queries. You need
no new release. In a container, restart the container instead.

After these changes, run "systemctl restart geodns" instead of "geodns upgrade":

- You have changed "workers" or the systemd unit.
- You have added an interface to "xdp.interfaces".
- A new "listen" address overlaps an old address, such as 192.0.2.1:53 in place of 0.0.0.0:53.
- You have added or removed the whole "fleet.servers" setting.
`

// TestKeyReference checks that docs/configuration.md matches the schema.
func TestKeyReference(t *testing.T) {
	var root schemaKey
	must(t, json.Unmarshal([]byte(markdown.Read(t, "internal/tools/starter/geodns.schema.json", strings.NewReplacer())), &root))
	var contents []string
	var sections string
	for _, name := range slices.Sorted(maps.Keys(root.Properties)) {
		contents = append(contents, fmt.Sprintf("[%s](#%s)", name, markdown.Slug(name)))
		sections += root.Properties[name].sections("##", name)
	}
	want := fmt.Sprintf(keyReferenceIntro, strings.Join(contents, ", "), codeList(config.RestartKeys())) + sections

	headings := map[string]string{}
	for _, m := range markdown.Heading.FindAllStringSubmatch(want, -1) {
		if other, taken := headings[markdown.Slug(m[1])]; taken {
			t.Errorf("the keys %s and %s share the anchor #%s, want one for each", other, m[1], markdown.Slug(m[1]))
		}
		headings[markdown.Slug(m[1])] = m[1]
	}
	const page = "docs/configuration.md"
	if suite.Writes() {
		must(t, os.WriteFile(project.Path(page), []byte(want), 0o644))
	}
	if markdown.Read(t, page, strings.NewReplacer()) != want {
		t.Errorf("%s differs from the schema; run make generate", page)
	}
}

// schemaKey is a key in the JSON Schema of geodns.yaml.
type schemaKey struct {
	Description          string
	Default              json.RawMessage
	Type, Enum, Required []string
	Minimum, Maximum     *int64
	Properties           map[string]*schemaKey
	Items                *schemaKey
	AdditionalProperties *schemaKey

	explained bool // by a paragraph of its own, so it needs no link to its list or mapping
}

// UnmarshalJSON also accepts the schema "false", which has no keys.
func (k *schemaKey) UnmarshalJSON(data []byte) error {
	if string(data) == "false" {
		return nil
	}
	type plain schemaKey
	return json.Unmarshal(data, (*plain)(k))
}

// twinKeys maps a key to the key of the same form that geodns.yaml describes.
var twinKeys = strings.NewReplacer("catalog.consume[]", "secondary[]", "zone.NAME.transfer.", "transfer.")

// sections returns the section of a key, followed by those of the keys below it.
func (k *schemaKey) sections(level, name string) string {
	k.handDownParagraphs()
	text := fmt.Sprintf("\n%s `%s`\n", level, name)
	paragraphs := []string{descriptionMarkdown(k.Description), k.facts(name)}
	if twin := twinKeys.Replace(name); twin != name && !k.explained {
		paragraphs = []string{fmt.Sprintf("This setting works like [`%s`](#%s).", twin, markdown.Slug(twin))}
	}
	for _, paragraph := range paragraphs {
		if paragraph != "" {
			text += "\n" + paragraph + "\n"
		}
	}
	parent := k
	switch {
	case k.Items != nil:
		parent, name = k.Items, name+"[]"
	case k.Properties == nil && k.AdditionalProperties != nil:
		parent, name = k.AdditionalProperties, name+".NAME"
	}
	for _, child := range slices.Sorted(maps.Keys(parent.Properties)) {
		text += parent.Properties[child].sections("###", name+"."+child)
	}
	return text
}

// handDownParagraphs moves each paragraph such as "updates.names: ..." to the key that it names. The keys of an entry
// have no line in geodns.yaml, so the comment on their list or mapping describes them.
func (k *schemaKey) handDownParagraphs() {
	var own []string
	for paragraph := range strings.SplitSeq(k.Description, "\n\n") {
		path, text, _ := strings.Cut(paragraph, ": ")
		if child := k.below(path); child != nil {
			child.Description = text
			child.explained = true
		} else {
			own = append(own, paragraph)
		}
	}
	k.Description = strings.Join(own, "\n\n")
}

// below returns the key at a dotted path below k, or nil.
func (k *schemaKey) below(path string) *schemaKey {
	for name := range strings.SplitSeq(path, ".") {
		if k.Properties == nil {
			k = cmp.Or(k.Items, k.AdditionalProperties, k)
		}
		if k = k.Properties[name]; k == nil {
			return nil
		}
	}
	return k
}

// facts returns a key's type, values and default, and whether it needs a restart.
func (k *schemaKey) facts(name string) string {
	if k.Properties != nil && k.Default == nil {
		return ""
	}
	yamlTypes := strings.NewReplacer("array", "list", "object", "mapping", " or null", "")
	text := "Type: " + yamlTypes.Replace(strings.Join(k.Type, " or ")) + "."
	if k.Enum != nil {
		text = "Values: " + codeList(slices.DeleteFunc(k.Enum, func(value string) bool { return value == "" })) + "."
	}
	if k.Minimum != nil && k.Maximum != nil {
		text += fmt.Sprintf(" From %d to %d.", *k.Minimum, *k.Maximum)
	}
	if k.Default != nil {
		value := strings.Join(strings.Fields(string(k.Default)), " ")
		text += " Default: `" + strings.NewReplacer("[ ", "[", " ]", "]").Replace(value) + "`."
	}
	if entry := cmp.Or(k.Items, k.AdditionalProperties); entry != nil && entry.Required != nil {
		text += " Each mapping needs " + codeList(entry.Required) + "."
	}
	if slices.Contains(config.RestartKeys(), name) {
		text += " Needs a restart."
	}
	if entryOf := regexp.MustCompile(`^(.*?)(\[\]|\.NAME)`).FindStringSubmatch(name); entryOf != nil && !k.explained {
		text += fmt.Sprintf(" See [`%s`](#%s).", entryOf[1], markdown.Slug(entryOf[1]))
	}
	return text
}

// descriptionMarkdown turns a comment of geodns.yaml into Markdown. Its indented lines are examples.
func descriptionMarkdown(description string) string {
	pageName, escape := regexp.MustCompile(`(?:docs/)?([a-z-]+\.md)`), strings.NewReplacer("*", `\*`, "_", `\_`, "<", `\<`)
	var text string
	inExample := false
	for line := range strings.Lines(description) {
		if indented := strings.HasPrefix(line, "  "); indented != inExample {
			text, inExample = text+"\n", indented
		}
		if inExample {
			text += "  " + line
		} else {
			text += pageName.ReplaceAllString(escape.Replace(line), "[$1]($1)")
		}
	}
	return text
}

func codeList(words []string) string { return "`" + strings.Join(words, "`, `") + "`" }
