// Package review has the commands that judge files before they are served: check, test and diff.
package review
