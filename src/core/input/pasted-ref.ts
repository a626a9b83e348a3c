// Turns a pasted gateway URL or CID into a plain REF, such as `/ipfs/CID/path` or a name. Only the text is read; the
// host in a URL is never contacted.
import { unquote } from './text.ts'

/** `CID`, `/ipfs/CID` or `ipfs://CID`, with or without a path. */
const startsWithCid = /^(\/ipfs\/|ipfs:\/\/)?(Qm|baf)[a-zA-Z0-9]{40,}(\/|$)/
/** What precedes `ipfs/CID` or `ipns/KEY` in place of the leading slash: `dweb:/`, or nothing. */
const irregularStart = /^(dweb:\/)?(?=ip[fn]s\/\w{40})/
const upperCaseCid = /^BAF[A-Z2-7]{40,}/

/** Captures the optional scheme, the host, and the path without query and fragment. */
const urlParts = /^(https?:\/\/)?([^/?#\s]+)([^?#]*)/i
/** Captures the first two labels of a host such as `CID.ipfs.dweb.link`. */
const subdomainParts = /^([a-z0-9-]+)\.(ipfs|ipns)\./
const cidLabel = /^[a-z0-9]{40,}$/
const cidPath = /^\/ip[fn]s\/\w{40}/

/** Text that is in none of the known forms is returned unchanged. */
export function normalizeRef(text: string): string {
  // Spaces and quotes in the path below a CID belong to file names.
  if (startsWithCid.test(text)) return text

  const cleaned = unquote(text)
    .replace(irregularStart, '/')
    .replace(upperCaseCid, (cid) => cid.toLowerCase())
  if (startsWithCid.test(cleaned)) return cleaned

  // Use a cleaned IPNS path only if its start needed the cleaning. Otherwise its file names stay as they were typed.
  const becameIpns = cleaned.startsWith('/ipns/') && !text.startsWith('/ipns/')
  if (becameIpns) return cleaned

  return gatewayRef(cleaned) ?? text
}

/** True if the text begins with an IPNS name in any of the known forms. The name itself is not checked. */
export function isIpnsPath(text: string): boolean {
  return /^(\/ipns\/|ipns:\/\/)/.test(normalizeRef(text))
}

/** The REF in a gateway's URL, or undefined if the text is not such a URL. */
function gatewayRef(text: string): string | undefined {
  const [, scheme, host = '', encodedPath = ''] = urlParts.exec(text) ?? []
  const path = percentDecoded(encodedPath)
  const [, label = '', namespace] = subdomainParts.exec(host.toLowerCase()) ?? []

  // `CID.ipfs.dweb.link/a` gives `/ipfs/CID/a`. A short label is part of an ordinary host, as in gateway.ipfs.io.
  if (namespace && cidLabel.test(label)) return `/${namespace}/${label}${path}`

  // `ipfs.io/ipfs/CID` gives `/ipfs/CID`. Text without a scheme could be a path in a folder, so be strict.
  if (!scheme) {
    const hasDotOrPort = /[.:]/.test(host)
    return hasDotOrPort && cidPath.test(path) ? path : undefined
  }

  // `https://my--site-org.ipns.dweb.link/a` gives `/ipns/my-site.org/a`.
  if (namespace === 'ipns') {
    const dnsName = label.replace(/--?/g, (dashes) => (dashes === '-' ? '.' : '-'))
    return `/ipns/${dnsName}${path}`
  }

  // `https://HOST/name/NAME` gives `NAME`.
  const name = /^\/name\/(.+)/s.exec(path)?.[1]
  if (name !== undefined) return name

  // `https://HOST/prefix/ipfs/CID/a` gives `/ipfs/CID/a`.
  return /\/ip[fn]s\/.+/s.exec(path)?.[0]
}

/** Decodes percent escapes. A stray `%` is kept, because browsers show some URLs already decoded. */
function percentDecoded(path: string): string {
  return path.replace(/(%[0-9a-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString())
}
