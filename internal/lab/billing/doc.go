// Package billing tests holdfast as a team uses it: a service that combines its features as the manual
// advises runs on three replicas, through the events of a year of operations. See README.md.
package billing
