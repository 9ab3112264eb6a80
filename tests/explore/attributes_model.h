/* attributes_model.h - the tests of explore-loans for modes, owners, ACLs, sizes and pages. */
#ifndef QFS_TESTS_EXPLORE_ATTRIBUTES_MODEL_H
#define QFS_TESTS_EXPLORE_ATTRIBUTES_MODEL_H

void calls_use_current_attributes(void **state);
void waiters_do_not_undo_a_check(void **state);
void each_rule_for_attributes_is_needed(void **state);

#endif
