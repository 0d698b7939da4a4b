package harness

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

// Path returns the path of one of the machine's files.
func (m *Machine) Path(name string) string { return filepath.Join(m.Dir, name) }

// Read returns the text of a file, or "" if it is missing.
func (m *Machine) Read(name string) string {
	text, _ := os.ReadFile(m.Path(name))
	return string(text)
}

// Write replaces a file in one step, so that a running server never reads half of it. A script becomes executable.
func (m *Machine) Write(name, text string) {
	m.t.Helper()
	m.must(m.TryWrite(name, text))
}

// TryWrite is like Write, for other goroutines than the test's.
func (m *Machine) TryWrite(name, text string) error {
	// A concurrent fork would inherit the descriptor, and running the file would fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	mode := os.FileMode(0o600)
	if strings.HasPrefix(text, "#!") {
		mode = 0o700
	}
	draft := filepath.Join(m.home, "draft."+filepath.Base(name))
	if err := cmp.Or(os.MkdirAll(filepath.Dir(m.Path(name)), 0o755), os.WriteFile(draft, []byte(text), mode)); err != nil {
		return err
	}
	return os.Rename(draft, m.Path(name))
}

// Append adds lines to a file.
func (m *Machine) Append(name string, lines ...string) {
	m.t.Helper()
	m.Write(name, m.Read(name)+strings.Join(lines, "\n")+"\n")
}

// Replace changes the first occurrence of a text, which the file must have.
func (m *Machine) Replace(name, from, to string) {
	m.t.Helper()
	text := m.Read(name)
	if !strings.Contains(text, from) {
		m.t.Fatalf("%s on %s lacks %q:\n%s", name, m.Name, from, text)
	}
	m.Write(name, strings.Replace(text, from, to, 1))
}

// Remove deletes a file or a directory, if it exists.
func (m *Machine) Remove(name string) {
	m.t.Helper()
	m.must(os.RemoveAll(m.Path(name)))
}

// Set applies WithSettings to geodns.yaml.
func (m *Machine) Set(settings ...string) {
	m.t.Helper()
	m.Write("geodns.yaml", WithSettings(m.Read("geodns.yaml"), settings...))
}

// WithSettings replaces top-level keys of a configuration. Each setting is a key with its value, such as
// "workers: 1", and goes to the end. A key without a value, such as "workers:", is removed.
func WithSettings(config string, settings ...string) string {
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, ":")
		config = regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(key)+`:.*\n((#.*\n)* .*\n)*`).ReplaceAllString(config, "")
		if value != "" {
			config += strings.TrimSuffix(setting, "\n") + "\n"
		}
	}
	return config
}

// LocalSettings returns the settings that keep a server inside its machine, and make it cheap to start.
func (m *Machine) LocalSettings() []string {
	m.t.Helper()
	database := filepath.Join(m.home, "tiny.mmdb")
	WriteTinyDatabase(m.t, database)
	return []string{"store: state/geodns.db", "control: socket", "workers: 1", "dnssec: {resolver: off}", "geo: {database: " + database + "}"}
}
