// Package tabular reads lists of users and tokens, as spreadsheets and directories export them: tables and LDIF. It is
// pure, and takes its text from textfile.Load.
//
// A table may have commas, semicolons, tabs or bars, quotes around whole rows, and empty rows and columns. Titles, #TYPE, sep=, rules
// and comments are left out. A row above the header that could be data is an error, because sorting puts data there. Of LDIF, groups,
// computers and contacts are left out, and a file in which ldapsearch reports a failure is refused.
//
//	table.go                          Table
//	rows.go, quotedrows.go            splitting a text into rows
//	header.go, title.go, shape.go     finding the header, and describing a table in an error
//	ldif.go, ldiftable.go             LDIF, and the table of its people
//	account.go, address.go, seed.go   which columns have an account's name, an address or a seed
//	state*.go                         which rows are disabled, by the columns' names and values
//	utf8.go                           refusing a used value that isn't UTF-8
package tabular
