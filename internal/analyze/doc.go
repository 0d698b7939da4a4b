// Package analyze groups the packages that examine zones: checks, forecasts of who gets which answer, reviews of changes,
// and drills. Commands use them on files, and a running server uses them on the zones that it serves.
//
// They import nothing of the group status.
package analyze
