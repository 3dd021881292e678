/* rare.h - reports how often a simulator took each branch that RK_RARE marks (base/logging/rare.h). */
#ifndef SIM_RARE_H
#define SIM_RARE_H

/* If the environment variable ROOKERY_RARE names a file, the process appends a line "COUNT NAME" for each site to it
 * when it exits. Several processes may share the file. tests/sim/rare adds the lines up. */
void sim_rare_report_at_exit(void);
#endif
