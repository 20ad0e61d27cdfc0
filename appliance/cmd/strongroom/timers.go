package main

// A node lets the kernel end its sleeps up to 1 ms late, instead of 50 us. Go's runtime has a thread that looks for blocked
// calls every 20 us whenever there is work, and fewer wake-ups save 2 % of a busy cluster's CPU time. The thread starts
// before any Go code runs and inherits this setting, so C has to make it.
//
// The module's process must not inherit it from its node: there, the same thread lets the next call start while one waits
// for the hardware.

/*
#include <string.h>
#include <sys/prctl.h>

#ifdef __GLIBC__ // other C libraries give a constructor no arguments
__attribute__((constructor)) static void set_timer_slack(int argc, char **argv) {
	prctl(PR_SET_TIMERSLACK, argc > 1 && strcmp(argv[1], "serve") == 0 ? 1000000UL : 50000UL);
}
#endif
*/
import "C"
