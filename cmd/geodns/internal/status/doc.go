// Package status has geodns status, with one file for each part of its output. The lines about drains, failovers, drills,
// reloads and signing come from the packages of those commands.
package status
