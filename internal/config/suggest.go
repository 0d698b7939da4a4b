package config

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// suggest returns a hint for an unknown key under prefix: our word for it, the closest match in fields,
// a key with that name elsewhere, or the list of valid keys.
func suggest(prefix, name string, fields []field) string {
	if remedy := translateKey(prefix, name); remedy != "" {
		return remedy
	}
	best, least := "", max(1, utf8.RuneCountInString(name)/3)+1
	for _, f := range fields {
		if d := humanize.Distance(name, f.name); d < least {
			best, least = f.name, d
		}
	}
	if key := cmp.Or(best, findKeyPath("", name, schema(Default()))); key != "" {
		return fmt.Sprintf("did you mean %s?", key)
	}
	if prefix == "" {
		return "docs/geodns.yaml lists all keys"
	}
	return fmt.Sprintf("valid keys for %s: %s", prefix, namesOf(fields))
}

func namesOf(fields []field) string {
	return strings.Join(lists.Map(fields, func(f field) string { return f.name }), ", ")
}

// findKeyPath returns the path of the first key with the given name.
func findKeyPath(prefix, name string, fields []field) string {
	for _, f := range fields {
		key := join(prefix, f.name)
		if f.name == name {
			return key
		}
		if k := findKeyPath(key, name, f.keys); k != "" {
			return k
		}
	}
	return ""
}

// shorten truncates and quotes a user-supplied key as needed to fit on one line.
func shorten(key string) string {
	key = humanize.Clip(key, 80, "..")
	if strings.ContainsFunc(key, func(c rune) bool { return !strconv.IsPrint(c) }) {
		return strconv.Quote(key)
	}
	return key
}
