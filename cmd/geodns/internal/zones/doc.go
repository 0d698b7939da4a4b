// Package zones has the commands that apply, list and undo changes of zones: reload, pull and zone.
package zones
