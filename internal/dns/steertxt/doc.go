// Package steertxt owns the syntax of steering records: the TXT records under _site, _node, _check,
// _map, _steer and _state. It converts their text to typed values and back, and defines all their tags.
//
// Invariant: a value returned without an error satisfies every rule that can be checked on a single
// record. Callers only check rules that span records, such as whether a site exists or two records
// overlap. Parsing is pure, takes linear time, and reports every problem with its position, up to a
// limit.
package steertxt
