apiVersion: v2
name: hearth
description: An XMPP server with the Openfire REST API, replicated with Raft
type: application
# Both are the version in Cargo.toml. appVersion is the default image tag.
version: 0.8.0
appVersion: "0.8.0"
# For the sleep action of the preStop hook.
kubeVersion: ">=1.30.0-0"
keywords: [xmpp, chat, openfire, raft]
annotations:
  artifacthub.io/license: Apache-2.0
