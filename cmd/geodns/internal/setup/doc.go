// Package setup has the commands that set up and run a server: demo, init, join, import, serve, upgrade, backup and schema.
package setup
