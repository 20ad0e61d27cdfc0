package attempt

// levelWrongCodeCountsOnce is the feature level from which a command may have the MAC of a wrong code.
const levelWrongCodeCountsOnce = 4
