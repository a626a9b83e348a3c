// Turns a pasted gateway URL or CID into a plain REF, such as `/ipfs/CID/path` or a name. Only the text is read; the
// host in a URL is never contacted.
import { unquote } from './text.ts'

const startsWithCid = /^(\/ipfs\/|ipfs:\/\/)?(Qm|baf)[a-zA-Z0-9]{40,}(\/|$)/

/** Text that is in none of the known forms is returned unchanged. */
export function normalizeRef(text: string): string {
  // Spaces and quotes in the path below a CID belong to file names.
  if (startsWithCid.test(text)) return text

  // `ipfs/CID` and `dweb:/ipfs/CID` become `/ipfs/CID`, and likewise for IPNS. A CID in upper case is lowered.
  const cleaned = unquote(text)
    .replace(/^(dweb:\/)?(?=ip[fn]s\/\w{40})/, '/')
    .replace(/^BAF[A-Z2-7]{40,}/, (cid) => cid.toLowerCase())
  const becameIpns = cleaned.startsWith('/ipns/') && !text.startsWith('/ipns/')
  if (startsWithCid.test(cleaned) || becameIpns) return cleaned

  // Other text only loses a leading `./`.
  return gatewayRef(cleaned) ?? text.replace(/^(\.\/)+(?=[^/])/, '')
}

/** The REF in a gateway's URL, which has it in a subdomain (`CID.ipfs.HOST/path`) or in the path. */
function gatewayRef(text: string): string | undefined {
  const [, scheme, host = '', encoded = ''] = /^(https?:\/\/)?([^/?#\s]+)([^?#]*)/i.exec(text) ?? []
  const path = percentDecoded(encoded)

  const [, label = '', kind] = /^([a-z0-9-]+)\.(ipfs|ipns)\./.exec(host.toLowerCase()) ?? []
  // A short label is part of an ordinary host name, as in gateway.ipfs.io.
  if (kind && /^[a-z0-9]{40,}$/.test(label)) return `/${kind}/${label}${path}`

  if (!scheme) {
    // Without a scheme, the text could be a path in a folder. Require a host with a dot or port, and a long CID.
    const isGatewayUrl = /[.:]/.test(host) && /^\/ip[fn]s\/\w{40}/.test(path)
    return isGatewayUrl ? path : undefined
  }

  if (kind === 'ipns') {
    // A DNS name in a subdomain has `-` for each dot, and `--` for each dash.
    const dnsName = label.replace(/--?/g, (dashes) => (dashes === '-' ? '.' : '-'))
    return `/ipns/${dnsName}${path}`
  }

  // `/name/NAME` gives the name. Otherwise take everything from `/ipfs/` or `/ipns/` on.
  return /^\/name\/(.+)/s.exec(path)?.[1] ?? /\/ip[fn]s\/.+/s.exec(path)?.[0]
}

/** Decodes percent escapes. A stray `%` is kept, because browsers show some URLs already decoded. */
function percentDecoded(path: string): string {
  return path.replace(/(%[0-9a-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString())
}
