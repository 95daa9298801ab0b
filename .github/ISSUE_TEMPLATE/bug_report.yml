name: Bug report
description: Report a problem with a node, a router, the CLI, the console or a client library.
body:
  - type: markdown
    attributes:
      value: |
        **Do not report a vulnerability here**, because issues are public. Follow
        [SECURITY.md](../blob/HEAD/SECURITY.md#report-a-vulnerability) instead.
  - type: textarea
    id: problem
    attributes:
      label: Problem
      description: Describe what happened and what you expected. Include the complete error message.
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: List the commands or requests, if you know them. Mention whether `stockade dev` shows the problem too.
  - type: textarea
    id: version
    attributes:
      label: Version
      description: Paste the output of `stockade version`. If a client library is involved, add its language and version.
      render: text
    validations:
      required: true
  - type: textarea
    id: bundle
    attributes:
      label: Support bundle
      description: |
        If the problem involves a cluster, [create a support bundle](../blob/HEAD/docs/operations/troubleshooting.md#create-a-support-bundle) with `stockade support`, and attach the ZIP file.

        The bundle contains the output of `doctor` and `inspect`, and the end of the machine's Stockade log. It also contains each node's view of the cluster, readiness, metrics and goroutine dump. It contains no tokens, keys or certificates.

        **Anyone can download your attachment.** The bundle can include SKU names, network addresses and buyer IDs. Read it first, and remove the files that you cannot publish.
