package account

import "slices"

// copyWithout is a copy of a list without some elements; nil if none is left.
func copyWithout[T any](list []T, gone func(T) bool) (left []T) {
	for _, x := range list {
		if !gone(x) {
			left = append(left, x)
		}
	}
	return left
}

// copyAndEdit returns a copy of a list, with edit applied to each element.
func copyAndEdit[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}

// withoutFirst returns the rest of a list, or nil if that is empty. An empty list would change the state's encoding.
func withoutFirst[T any](list []T) []T {
	if len(list) == 1 {
		return nil
	}
	return list[1:]
}
