# Reads the log that internal/testutil/suite writes during "make check". It fails if a test was skipped for its suite in
# one step, and ran in no other step. Each line has the decision, the suite, the package and the test.

{ test = $4 " in " $3 " (suite " $2 ")" }
$1 == "skipped" { skipped[test] = 1 }
$1 == "ran" { ran[test] = 1 }

END {
  if (NR == 0) {
    print "The log of the test suites is empty, so no test can be accounted for."
    exit 1
  }
  for (test in skipped) {
    if (!(test in ran)) {
      print "No step of make check ran " test ". Add the test to a target under \"Parts of check\" in the Makefile."
      status = 1
    }
  }
  exit status
}
