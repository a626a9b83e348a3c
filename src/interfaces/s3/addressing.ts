// Decides whether the host of a request names its bucket (virtual-hosted style) or the path does. Nothing else in a
// request tells the two apart, so only subdomains of `localhost` and of the setting `s3.domain` name buckets.
import { hostname } from 'node:os'
import * as commands from '../../advice/commands.ts'
import { Lru } from '../../base/lru.ts'
import type { Config } from '../../peer/home/config.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import type { S3Request } from './request.ts'

export class Addressing {
  readonly #settings: () => Pick<Config, 's3.domain' | 'name'>
  readonly #systemName = firstLabel(hostname().toLowerCase())
  /** Hosts at which signed path-style requests have arrived. */
  readonly #endpoints = new Lru<string, true>(s3Limits.endpointsKept)

  constructor(settings: () => Pick<Config, 's3.domain' | 'name'>) {
    this.#settings = settings
  }

  /** The bucket that a Host header names; undefined for a path-style request. */
  bucketOf(header: string): string | undefined {
    const host = hostOf(header)
    const domain = this.#settings()['s3.domain']
    const localDomains = [...this.#ownLabels(), 's3', 'potluck'].map((label) => `${label}.localhost`)

    // Use the longest matching domain, so that `photos.s3.localhost` names the bucket `photos`, not `photos.s3`.
    const domains = [domain, ...localDomains, 'localhost'].filter(Boolean).sort((a, b) => b.length - a.length)
    const base = domains.find((candidate) => host === candidate || host.endsWith(`.${candidate}`))
    if (base === undefined || base === host) return undefined

    // Slice the original header to preserve case, since a folder's name may have capitals.
    return header.slice(0, host.length - base.length - 1)
  }

  /**
   * Refuses a request that was parsed as path-style but was probably meant as virtual-hosted: its host is an existing
   * bucket followed by a name of this machine, and its path names a different bucket. The host of an accepted
   * path-style request counts as a name of this machine from then on. Call it only for authenticated requests.
   */
  async requireUnambiguous(request: S3Request, buckets: () => Promise<string[]>): Promise<void> {
    const host = hostOf(request.sentHeaders.get('host') ?? '')
    if (request.hostBucket !== undefined || host === this.#settings()['s3.domain']) return

    const possibleBuckets = this.#possibleBuckets(host)
    const mayBeAmbiguous = request.bucket !== '' && possibleBuckets.length > 0
    const existing = mayBeAmbiguous ? await buckets() : []
    const bucketInHost = existing.find(
      (name) => name !== request.bucket && possibleBuckets.includes(name.toLowerCase()),
    )
    if (bucketInHost === undefined) {
      this.#endpoints.set(host, true)
      return
    }

    const forVirtualHosts = commands.configS3Domain(host.slice(bucketInHost.length + 1))
    const forPaths = commands.configS3Domain(host)
    throw new S3Error(
      'InvalidRequest',
      `the host names the bucket '${bucketInHost}' and the path '${request.bucket}'; run '${forVirtualHosts}' for virtual-hosted URLs, or '${forPaths}' for path-style URLs`,
    )
  }

  /** Each beginning of the host that is followed by a dot and a name of this machine. */
  #possibleBuckets(host: string): string[] {
    const names: string[] = []
    for (const { index } of host.matchAll(/\./g)) {
      if (this.#isOwn(host.slice(index + 1))) names.push(host.slice(0, index))
    }
    return names
  }

  #isOwn(host: string): boolean {
    const isAddress = /^\d+(\.\d+){3}$/.test(host)
    if (host === 'localhost' || isAddress) return true

    return this.#ownLabels().includes(firstLabel(host)) || this.#endpoints.get(host) !== undefined
  }

  #ownLabels(): string[] {
    return [this.#systemName, this.#settings().name.toLowerCase()]
  }
}

/** The name in a Host header, in lowercase, without the port and a final dot. */
function hostOf(header: string): string {
  return header.toLowerCase().replace(/\.?(:\d*)?$/, '')
}

function firstLabel(host: string): string {
  return host.split('.', 1)[0]!
}
