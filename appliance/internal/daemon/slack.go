package daemon

// Go's monitor thread wakes up every 20 µs while a process is busy. On a virtual machine with two cores, that takes 5 to 10 % of the CPU time of a
// node and its module. With a timer slack of 1 ms, it wakes up less often. Machines with over four cores would gain little, and keep
// their exact timers. This runs before Go starts its threads, which inherit the slack.

/*
#define _GNU_SOURCE
#include <sched.h>
#include <sys/prctl.h>

__attribute__((constructor)) static void timer_slack(void) {
	cpu_set_t cores;
	if (sched_getaffinity(0, sizeof cores, &cores) == 0 && CPU_COUNT(&cores) <= 4) prctl(PR_SET_TIMERSLACK, 1000000UL);
}
*/
import "C"
