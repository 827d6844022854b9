# Proposes updates once a week. A new version of a package or an action waits a week first.
version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      actions:
        patterns: ["*"]

  - package-ecosystem: npm
    directories: [/, /.site]
    schedule: {interval: weekly}
    cooldown: {default-days: 7}
    groups:
      compatible:
        update-types: [minor, patch]
    # The major version of Node.js changes in the Makefile, the images and the packages together.
    ignore:
      - dependency-name: node
        update-types: ["version-update:semver-major"]
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: docker
    directories: [/member, /operator, /examples/chat, /examples/job-queue]
    schedule: {interval: weekly}
    groups:
      base-images:
        patterns: ["*"]
    ignore:
      - dependency-name: node
        update-types: ["version-update:semver-major"]
