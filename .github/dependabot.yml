version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule:
      interval: weekly
    commit-message:
      prefix: deps
    groups:
      compatible:
        update-types: [minor, patch]
        # These determine stored bytes or the protocol between nodes, so each update gets its own review.
        exclude-patterns: [fjall, "openraft*", postcard, "prost*", sled, "tonic*"]

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: monthly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ["*"]
