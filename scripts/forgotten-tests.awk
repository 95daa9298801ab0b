# Reads the logs that internal/testutil/suite writes in the parts of CI. It fails if a test was skipped in one part, for its
# suite or for a missing program, and ran in no other part. Each line has the decision, the requirement, the package and
# the test.

{ test = $4 " in " $3 " (requires " $2 ")" }
$1 == "skipped" { skipped[test] = 1 }
$1 == "ran" { ran[test] = 1 }

END {
  if (NR == 0) {
    print "The log of the test suites is empty, so no test can be accounted for."
    exit 1
  }
  for (test in skipped) {
    if (!(test in ran)) {
      print "No part of CI ran " test ". Add the test or its tool to a target under \"Parts of check\" in the Makefile."
      status = 1
    }
  }
  exit status
}
