package main

// A node lets the kernel end its sleeps up to 1 ms late, instead of 50 us. Go's runtime has a monitor thread that looks for
// blocked calls every 20 us whenever there is work. Fewer wake-ups save 2 % of a busy cluster's CPU time. The thread
// inherits this setting when it starts, which is before any Go code runs. So this is C.
//
// The module's process goes back to 50 us. Its monitor thread lets the next call start while one waits for the hardware.

/*
#include <string.h>

#ifdef __GLIBC__ // other C libraries give a constructor no arguments
#include <sys/prctl.h>

__attribute__((constructor)) static void set_timer_slack(int argc, char **argv) {
	if (argc > 1 && strcmp(argv[1], "serve") == 0) prctl(PR_SET_TIMERSLACK, 1000000UL);
	if (argc > 1 && strcmp(argv[1], "module") == 0) prctl(PR_SET_TIMERSLACK, 50000UL);
}
#endif
*/
import "C"
