# Reads the output of "go test -v". If tests did not run, it prints one line that names the first of them and the reason.

/^=== (RUN|CONT|NAME) / { test = $3 }

# The last message that a test logs before it is skipped is the reason.
/^ +[^ ]+\.go:[0-9]+: / {
  message = $0
  sub(/^ +[^ ]+ /, "", message)
  last_message[test] = message
}

/^ *--- SKIP: / && count++ == 0 {
  first = $3 " was skipped: " ($3 in last_message ? last_message[$3] : "it gave no reason")
}

/^ok .*\[no tests to run\]/ && count++ == 0 { first = "No test in " $2 " has the requested name." }

END {
  if (count == 1) print first
  if (count > 1) print first " (and " count - 1 " more)"
}
