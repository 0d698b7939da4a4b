package config

import "slices"

// shape is the JSON Schema (draft 7) of a value, for editors. It accepts whatever the reader accepts,
// and leaves rules that involve several keys or files to the reader. TestJSONSchema renders it.
type shape struct {
	Description string `json:"description,omitempty"`
	Default     any    `json:"default,omitempty"`
	// Type lists the allowed JSON types. Each keyword below applies only to values of its own type.
	Type       []string          `json:"type"`
	Enum       []any             `json:"enum,omitempty"`
	Pattern    string            `json:"pattern,omitempty"`
	Minimum    *int              `json:"minimum,omitempty"`
	Maximum    *int              `json:"maximum,omitempty"`
	Items      *shape            `json:"items,omitempty"`
	Properties map[string]*shape `json:"properties,omitempty"`
	Required   []string          `json:"required,omitempty"`
	// Others is false, or the shape of the values under names that the user chooses.
	Others any `json:"additionalProperties,omitempty"`
}

const addressPattern = `([0-9.]+|\[[0-9A-Fa-f:.]+\]):[0-9]+`

func aString() *shape { return &shape{Type: []string{"string"}} }

func matching(pattern, expected string) *shape {
	return &shape{Type: []string{"string"}, Pattern: "^(" + pattern + ")$", Description: "Expected " + expected + "."}
}

// anAddress returns the shape of IP:PORT. others is a pattern for further words, and begins with "|".
func anAddress(others string) *shape {
	return matching(addressPattern+others, `IP:PORT, such as "192.0.2.1:53" or "[2001:db8::1]:53"`)
}

// aNameServer is like anAddress, but the port is optional.
func aNameServer(others string) *shape {
	return matching(addressPattern+`|[0-9A-Fa-f:.]+|\[[0-9A-Fa-f:.]+\]`+others, "an IP address, with or without a port")
}

func prefixList() *shape {
	return aList(matching(`[0-9A-Fa-f:.]+(/[0-9]+)?`, "an address or a prefix, such as 192.0.2.0/24"))
}

func aDuration() *shape {
	return matching(`[+-]?(0|([0-9.]+(ns|us|µs|μs|ms|s|m|h))+)`, "a number with a unit, such as 10s, 500ms or 2m")
}

func aChoice(words []string) *shape {
	s := aString()
	for _, word := range words {
		s.Enum = append(s.Enum, word)
	}
	return s
}

func aList(item *shape) *shape { return &shape{Type: []string{"array"}, Items: item} }

// byName returns the shape of a mapping from names to entries.
func byName(entry *shape) *shape { return &shape{Type: []string{"object"}, Others: entry} }

// aMapping returns the shape of what reader.mapping reads, where a key without a value is not set.
func aMapping(fields []field, required ...string) *shape {
	m := &shape{Type: []string{"object"}, Properties: map[string]*shape{}, Required: required, Others: false}
	for _, f := range fields {
		s := f.form()
		if !slices.Contains(required, f.name) {
			s = s.or("null")
		}
		m.Properties[f.name] = s
	}
	return m
}

// or returns a copy of s that also allows other types.
func (s shape) or(types ...string) *shape {
	s.Type = slices.Concat(s.Type, types)
	if s.Enum != nil && slices.Contains(types, "null") {
		s.Enum = append(slices.Clip(s.Enum), nil)
	}
	return &s
}

// orText returns a copy of s that also allows the strings of text.
func (s shape) orText(text *shape) *shape {
	s.Pattern, s.Description = text.Pattern, text.Description
	return s.or("string")
}

// form returns the shape of the field's value.
func (f field) form() *shape {
	switch {
	case f.shape != nil:
		return f.shape
	case f.keys != nil:
		return aMapping(f.keys)
	}
	return aString()
}

// as returns f with another shape.
func (f field) as(s *shape) field {
	f.shape = s
	return f
}
