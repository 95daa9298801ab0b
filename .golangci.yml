# The configuration of golangci-lint. tests/repository checks the rules for which there is no linter.
version: "2"

linters:
  default: none
  enable:
    # Likely bugs.
    - bodyclose      # an unclosed response body leaks its connection
    - copyloopvar    # copies of loop variables, which Go 1.22 and later do not need
    - durationcheck  # a duration multiplied by a duration
    - errcheck       # an ignored write error can lose acknowledged data
    - errorlint      # errors are compared with errors.Is, never by text or by ==
    - exhaustive     # only for switches that are marked with //exhaustive:enforce
    - fatcontext     # contexts nested in loops
    - gocritic       # only its default checks
    - govet
    - ineffassign
    - makezero       # append to a slice that was created with a nonzero length
    - nilerr         # returning nil although err is not nil
    - noctx          # requests that cannot be canceled
    - rowserrcheck
    - staticcheck
    - unused
    - wastedassign
    # Allowed imports and the length of functions.
    - depguard       # allocator/imports_test.go checks the imports of the state machine
    - funlen
    # Readability.
    - forbidigo      # output that bypasses the logger
    - godox          # comments that mark unfinished work
    - misspell
    - modernize      # the checks of "go fix"; the linter's flag --fix applies them
    - nakedret
    - nolintlint     # a nolint comment must name its linter and its reason
    - revive
    - sloglint       # one style of attributes per call, and snake_case keys
    - unconvert
    - unparam
    - usestdlibvars
  settings:
    misspell:
      ignore-rules: [quantite, inventario, producto, variabel] # French, Spanish and German words in stock files.
    modernize:
      disable: [embedlit] # A flattened literal hides which fields belong together.
    depguard:
      rules:
        planners:
          files: ["**/shard/leader/*/*.go", "**/shard/cluster/placement/*.go", "**/router/cartplan/*.go", "**/router/plan/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "planners must do no I/O, so that tests can simulate them"}
            - {pkg: net, desc: "planners must do no I/O, so that tests can simulate them"}
            - {pkg: syscall, desc: "planners must do no I/O, so that tests can simulate them"}
            - {pkg: log, desc: "planners must do no I/O; log in the caller"}
            - {pkg: github.com, desc: planners must not use third-party libraries}
            - {pkg: google.golang.org, desc: planners must not use third-party libraries}
        only-nodes:
          files: ["**/router/*.go", "**/router/**/*.go", "**/cmd/stockade/exporter/*.go", "**/bench/*.go", "**/shard/cluster/gossip/*.go", "**/shard/shardrpc/*.go", "**/shard/transport/peernet/*.go", "**/shard/transport/peerport/*.go", "**/shard/cluster/clusterconfig/*.go", "!**/router/history/*.go", "!$test"]
          deny:
            - {pkg: github.com/hashicorp/raft, desc: only a node runs Raft}
            - {pkg: go.etcd.io/bbolt, desc: only a node stores data on disk}
            - {pkg: stockade/raftfsm$, desc: "routers reach nodes only through shard/shardrpc"}
            - {pkg: stockade/shard$, desc: "routers reach nodes only through shard/shardrpc"}
        storage:
          files: ["**/shard/storage/wal/*.go", "**/shard/storage/snapshots/*.go", "**/internal/atomicfile/*.go", "!$test"]
          deny:
            - {pkg: stockade/allocator, desc: "storage packages store bytes, which only raftfsm interprets"}
            - {pkg: stockade/raftfsm, desc: "storage packages store bytes, which only raftfsm interprets"}
        routers-have-no-stock:
          files: ["**/router/*.go", "**/router/**/*.go", "**/cmd/stockade/exporter/*.go", "!$test"]
          deny:
            - {pkg: stockade/allocator/ledger, desc: "only replicas have a ledger; routers send commands"}
        only-membership:
          files: ["**/*.go", "!**/shard/cluster/gossip/*.go", "!$test"]
          deny:
            - {pkg: github.com/hashicorp/memberlist, desc: only shard/cluster/gossip may use memberlist}
        clients:
          list-mode: lax  # The allow list contains the exceptions to the deny list.
          files: ["**/router/client/*.go", "**/router/api/*.go", "!$test"]
          allow: [stockade/router/api]
          deny:
            - {pkg: stockade, desc: "the client must not depend on the server's packages"}
    forbidigo:
      forbid:
        - {pattern: '^(fmt\.Print(f|ln)?|print|println)$', msg: "log it, or write to the given writer"}
        - {pattern: '^format\.Version\d+$', msg: "name the feature, from raftfsm/format/features.go"}
    funlen:
      lines: 150  # The limit is high, so that it gives no reason to write dense code.
      statements: -1
    godox:
      keywords: [TODO, FIXME, XXX, HACK]
    errcheck:
      exclude-functions:
        # A failed write means that the client has disconnected, so the error cannot be reported to it.
        - (net/http.ResponseWriter).Write
        # These write only to hashes and to output for people. Durable data is not written with fmt.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Closing a listener cannot lose data.
        - (net.Listener).Close
    exhaustive:
      explicit-exhaustive: true
    gocritic:
      disabled-checks:
        - ifElseChain   # A switch is not always easier to read.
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
          arguments: [{max: 1000}]  # Split a file by topic long before it reaches this limit.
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
        - -ST1000  # revive checks package comments.
        - -ST1003  # The style of names is not enforced.
        - -ST1020  # revive checks that a doc comment starts with the name (also ST1021 and ST1022).
        - -ST1021
        - -ST1022
        - -QF1001  # Applying De Morgan's law is a matter of taste.
        - -QF1008  # Naming an embedded field can help the reader.
  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [funlen, forbidigo]  # Test tables can be long, and examples print their output.
      - path: _test\.go
        linters: [revive]
        text: ^(argument-limit|exported|file-length-limit)
      - path: ^(internal/testutil|tests/harness)/
        linters: [revive]
        text: ^argument-limit  # Shared test helpers follow the rule for tests.
      - path: ^(tests/harness/proctest|internal/testutil/pgtest)/
        linters: [noctx]
        text: os/exec\.Command  # Cleanup functions stop these processes, after the test's context has ended.
      - path: ^(router/history|shard/storage/eventstore)/
        linters: [staticcheck]
        text: S2 is superseded  # The sales history and the event history are stored in this format.
      - linters: [revive]
        text: stutters  # A name may repeat its package's name.
      - path: ^cmd/
        linters: [revive]
        text: ^exported  # The program's packages have no outside users.
      - path: ^(raftfsm/format/formattest|tests/harness)/
        linters: [forbidigo]
        text: format\.Version  # These helpers of tests write the data of a release.
      - path: shard/storage/snapshots/store\.go
        linters: [revive]
        text: ^argument-limit  # raft.SnapshotStore defines the signature.
      - path: _test\.go
        linters:
          - bodyclose   # Tests close bodies in helpers, which the linter does not follow.
          - noctx
          - unparam
      - path: _test\.go
        linters: [errcheck]
        source: (Close|Shutdown|Stop|Write|Remove|RemoveAll)\(
      - path: _test\.go
        linters: [revive]
        text: ^(unused-parameter|defer)  # Tests have tables of functions, and loops that end with the test.
      - path: _test\.go
        linters: [staticcheck]
        text: SA1004  # Tests sleep for one nanosecond of virtual time.
      - linters: [noctx]
        text: net\.Listen must not be called  # Opening a port does not block.

formatters:
  enable:
    - gofmt

issues:
  # Everything is shown; nothing hides behind a quota.
  max-issues-per-linter: 0
  max-same-issues: 0
