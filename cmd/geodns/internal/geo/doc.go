// Package geo has the commands that locate clients: geo and map.
package geo
