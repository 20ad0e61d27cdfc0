package sms

// CanReach reports whether a gateway with these countries would send a code to a number.
func (c Countries) CanReach(number string) bool {
	_, isAllowed := c.checkNumber(number)
	return isAllowed && !IsPremiumRate(number)
}
