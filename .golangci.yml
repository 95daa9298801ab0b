# What the linter checks. What it has no rule for is in the root's tidy_test.go.
version: "2"

run:
  timeout: 10m

linters:
  default: none
  enable:
    # Mistakes.
    - bodyclose      # an HTTP answer's body left open leaks its connection
    - copyloopvar    # copies that Go 1.22 made needless
    - durationcheck  # duration times duration
    - errcheck       # a dropped error on the way to the disk is a lost promise
    - errorlint      # errors are compared with errors.Is, never by text or by ==
    - exhaustive     # for switches that ask for it with //exhaustive:enforce
    - fatcontext     # contexts nested in loops
    - gocritic       # its diagnostics only
    - govet
    - ineffassign
    - makezero       # append to a slice made with a length
    - nilerr         # returns nil although err is not
    - noctx          # requests that can't be cancelled
    - rowserrcheck
    - staticcheck
    - unused
    - wastedassign
    # What packages may import, and how large things may be.
    - depguard       # of the state machine: see allocator/imports_test.go
    - funlen
    # Style that helps a reader.
    - forbidigo      # output that goes round the logger
    - godox          # marks of unfinished work
    - misspell
    - nakedret
    - nolintlint     # a nolint names its linter and its reason
    - revive
    - sloglint       # attributes are not mixed; keys are snake_case
    - unconvert
    - unparam
    - usestdlibvars
  settings:
    misspell:
      ignore-rules: [quantite] # French, in stock files
    depguard:
      rules:
        planners:
          files: ["**/shard/leader/*/*.go", "**/shard/cluster/placement/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "planners are simulated, so they are pure"}
            - {pkg: net, desc: "planners are simulated, so they are pure"}
            - {pkg: syscall, desc: "planners are simulated, so they are pure"}
            - {pkg: log, desc: "planners are pure: their caller logs"}
            - {pkg: github.com, desc: planners have no libraries}
            - {pkg: google.golang.org, desc: planners have no libraries}
        only-nodes:
          files: ["**/router/**/*.go", "**/bench/*.go", "**/shard/cluster/gossip/*.go", "**/shard/shardrpc/*.go", "**/shard/levels/*.go", "**/shard/transport/peernet/*.go", "**/shard/transport/peerport/*.go", "**/shard/cluster/clusterconfig/*.go", "!**/router/history/*.go", "!$test"]
          deny:
            - {pkg: github.com/hashicorp/raft, desc: consensus is the node's business}
            - {pkg: go.etcd.io/bbolt, desc: only a node has a disk}
            - {pkg: stockade/raftfsm$, desc: "routers know nodes by shard/shardrpc"}
            - {pkg: stockade/shard$, desc: "routers know nodes by shard/shardrpc"}
        storage:
          files: ["**/shard/storage/wal/*.go", "**/shard/storage/snapshots/*.go", "**/internal/atomicfile/*.go", "!$test"]
          deny:
            - {pkg: stockade/allocator, desc: "storage keeps bytes; raftfsm knows what they mean"}
            - {pkg: stockade/raftfsm, desc: "storage keeps bytes; raftfsm knows what they mean"}
        routers-have-no-stock:
          files: ["**/router/**/*.go", "!**/internal/testutil/fakeshards/*.go", "!$test"]
          deny:
            - {pkg: stockade/allocator/ledger, desc: "only replicas have a state; routers send commands"}
        only-membership:
          files: ["**/*.go", "!**/shard/cluster/gossip/*.go", "!$test"]
          deny:
            - {pkg: github.com/hashicorp/memberlist, desc: who is a member is found out in shard/cluster/gossip}
        clients:
          list-mode: lax  # what is allowed is an exception
          files: ["**/router/client/*.go", "**/router/api/*.go", "!$test"]
          allow: [stockade/router/api]
          deny:
            - {pkg: stockade, desc: "programs that import the client get nothing of the server"}
    forbidigo:
      forbid:
        - {pattern: '^(fmt\.Print(f|ln)?|print|println)$', msg: "log it, or write to the given writer"}
    funlen:
      lines: 150  # catches only runaway functions, so that packing lines never pays
      statements: -1
    godox:
      keywords: [TODO, FIXME, XXX, HACK]
    errcheck:
      exclude-functions:
        # The answer is on its way already; a client that left can't be told.
        - (net/http.ResponseWriter).Write
        # Text for people and hashes; what must arrive is not written with fmt.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Nothing was written through these that an error could be about.
        - (net.Listener).Close
    exhaustive:
      explicit-exhaustive: true
    gocritic:
      disabled-checks:
        - ifElseChain   # a switch is not always the better reading
        - singleCaseSwitch
    govet:
      enable:
        - nilness
        - unusedwrite
        - waitgroup
    nakedret:
      max-func-lines: 10
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: argument-limit
          arguments: [5]
        - name: blank-imports
        - name: context-as-argument
          arguments: [{allow-types-before: "*testing.T,*testing.B,testing.TB"}]
        - name: context-keys-type
        - name: datarace
        - name: defer
          arguments: [["call-chain", "loop", "method-call", "recover", "return"]]
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
        - name: file-length-limit
          arguments: [{max: 1000}]  # split a file by its jobs, long before this limit
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: var-declaration
        - name: waitgroup-by-value
    sloglint:
      no-mixed-args: true
      key-naming-case: snake
    staticcheck:
      checks:
        - all
        - -ST1000  # package comments, and comments on what is exported: revive's rules
        - -ST1003  # names: revive's rules
        - -ST1020  # the form of comments is the writer's
        - -ST1021
        - -ST1022
        - -QF1001  # De Morgan: taste
        - -QF1008  # naming the embedded field can help a reader
  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [funlen, forbidigo]  # tables may be long; examples print
      - path: _test\.go
        linters: [revive]
        text: ^(argument-limit|exported|file-length-limit)
      - linters: [revive]
        text: should be of the form|stutters  # the form of comments is the writer's
      - path: ^cmd/
        linters: [revive]
        text: ^exported  # nobody imports a program
      - path: shard/storage/snapshots/store\.go
        linters: [revive]
        text: ^argument-limit  # the signature is that of raft.SnapshotStore
      - path: _test\.go
        linters:
          - bodyclose   # tests close bodies in helpers the linter does not see through
          - noctx
          - unparam
      - path: _test\.go
        linters: [errcheck]
        source: (Close|Shutdown|Stop|Write|Remove|RemoveAll)\(
      - path: _test\.go
        linters: [revive]
        text: ^(unused-parameter|defer)  # tables of functions; loops that end with the test
      - path: _test\.go
        linters: [staticcheck]
        text: SA1004  # one nanosecond of virtual time
      - linters: [noctx]
        text: net\.Listen must not be called  # opening a port does not block

formatters:
  enable:
    - gofmt

issues:
  # Everything is shown; nothing hides behind a quota.
  max-issues-per-linter: 0
  max-same-issues: 0
