// The operations behind Kubo's RPC and the Pinning Service API. Each part is loaded when it is first used.
import { Deploys, type DeploysDeps } from './deploy/deploys.ts'
import { type RpcDeps, requestsTable } from './deps.ts'
import type { FileTree } from './files/file-tree.ts'
import { mergeJoinedTrees } from './files/joined.ts'
import type { PinRequests } from './pin-requests.ts'

export class Rpc implements AsyncDisposable {
  readonly deps: RpcDeps
  #requests: Promise<PinRequests> | undefined
  #fileTree: Promise<FileTree> | undefined
  #stopMerging: (() => void) | undefined
  readonly #resumed = Promise.withResolvers<void>()

  constructor(deps: DeploysDeps) {
    this.deps = { ...deps, deploys: new Deploys(deps) }
  }

  requests(): Promise<PinRequests> {
    this.#requests ??= import('./pin-requests.ts').then(({ PinRequests }) => {
      const requests = new PinRequests(this.deps)
      // Without a running peer, the requests are only listed and removed.
      void this.#resumed.promise.then(() => requests.start())
      return requests
    })
    return this.#requests
  }

  fileTree(): Promise<FileTree> {
    this.#fileTree ??= import('./files/file-tree.ts').then(({ FileTree }) => new FileTree(this.deps))
    return this.#fileTree
  }

  /** Undefined if no request is stored. */
  async storedRequests(): Promise<PinRequests | undefined> {
    const [any] = this.deps.store.table(requestsTable).range({ limit: 1 })
    return any && (await this.requests())
  }

  /** Continues the pin requests of an earlier run, if there are any, and watches for file trees to merge. */
  async resume(): Promise<void> {
    this.#resumed.resolve()
    this.#stopMerging = this.deps.peer.follow((online) => mergeJoinedTrees(this, online))
    await this.storedRequests()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopMerging?.()
    await (await this.#requests)?.stop()
  }
}
