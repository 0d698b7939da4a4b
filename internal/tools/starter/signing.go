package starter

import (
	"os"
	"regexp"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/config"
)

var (
	// zoneBraces matches the start of a "zone" section in braces.
	zoneBraces = regexp.MustCompile(`(?m)^zone:[ \t]*\{`)
	// zoneBlock matches a "zone" section up to its first entry, and captures that entry's indentation.
	zoneBlock = regexp.MustCompile(`(?m)^zone:(?:[ \t]*(?:#.*)?\r?\n)+( +)`)
)

// SigningEntry returns the entry of the "zone" section that signs the zone.
func (s *Setup) SigningEntry() string { return s.Zone + ": {dnssec: on}" }

// addSigning inserts SigningEntry into the configuration, and reports whether it could.
// It edits the text, because writing the parsed YAML back would change the operator's layout.
func (s *Setup) addSigning() bool {
	path := s.ConfigFile()
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	old, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	edited := []byte(withZoneEntry(string(old), s.SigningEntry()))
	if c, err := config.Parse(path, edited); err != nil || !c.Signs(s.Zone+".") {
		return false
	}
	return atomicfile.Replace(path, info, atomicfile.Bytes(edited)) == nil
}

func withZoneEntry(text, entry string) string {
	newline := "\n"
	if strings.Contains(text, "\r\n") {
		newline = "\r\n"
	}
	if at := zoneBraces.FindStringIndex(text); at != nil {
		return text[:at[1]] + entry + ", " + text[at[1]:]
	}
	if at := zoneBlock.FindStringSubmatchIndex(text); at != nil {
		indentation := text[at[2]:at[3]]
		return text[:at[1]] + entry + newline + indentation + text[at[1]:]
	}
	return strings.TrimSuffix(text, newline) + newline + "zone:" + newline + "  " + entry + newline
}
