// Package help helps people to type commands. It completes names, fits --help to the terminal, and suggests the right
// command or flag after an error.
package help
