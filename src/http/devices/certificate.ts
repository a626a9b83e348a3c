// The certificate of the listener for devices: the configured one, or else one that the peer makes and keeps in its home.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { isIP, isIPv4 } from 'node:net'
import { createSecureContext } from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import type { Config } from '../../home/config.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { readCertificate } from '../exposed.ts'
import { selfSigned } from './self-signed.ts'

const renewBeforeMs = 30 * 86_400_000
const hostsMax = 32

export interface DeviceCertificate {
  pem: { cert: Buffer | string; key: Buffer | string }
  x509: X509Certificate
  isSelfSigned: boolean
}

interface CertificateDeps {
  home: Pick<Home, 'readDeviceCertificate' | 'writeDeviceCertificate'>
  settings: Pick<Config, 'tls.cert' | 'tls.key'>
  clock: Clock
  random: Random
}

/**
 * `hosts` go into a new certificate. A kept one is replaced when it is damaged or about to expire, and with `mayReplace` also when
 * it lacks the first host: otherwise every device would be warned again. Throws CONFIG_INVALID and HOME_INVALID.
 */
export async function certificateFor(
  { home, settings, clock, random }: CertificateDeps,
  { hosts, mayReplace }: { hosts: readonly string[]; mayReplace: boolean },
): Promise<DeviceCertificate> {
  const configured = await readCertificate(settings)
  if (configured) {
    const x509 = parse(configured)
    if (typeof x509 !== 'string') return { pem: configured, x509, isSelfSigned: false }
    throw new NodeError('CONFIG_INVALID', `tls.cert and tls.key must be a certificate and its key in PEM: ${x509}`)
  }
  const names = [...new Set([...hosts, 'localhost'])].filter((host) => isIPv4(host) || /^[a-z0-9.-]+$/.test(host))
  const nowMs = clock.nowMs()
  const kept = (await home.readDeviceCertificate()) ?? ''
  const x509 = parse({ cert: kept, key: kept })
  if (typeof x509 !== 'string' && nowMs < x509.validToDate.getTime() - renewBeforeMs)
    if (!mayReplace || isCertified(x509, names[0]!)) return { pem: { cert: kept, key: kept }, x509, isSelfSigned: true }
  const made = selfSigned({ hosts: names.slice(0, hostsMax), serial: random.bytes(16), nowMs })
  await home.writeDeviceCertificate(made)
  return { pem: { cert: made, key: made }, x509: new X509Certificate(made), isSelfSigned: true }
}

/** `host` as in a URL, but without the brackets of an IPv6 address. */
export function isCertified(x509: X509Certificate, host: string): boolean {
  return (isIP(host) ? x509.checkIP(host) : x509.checkHost(host, { subject: 'never' })) !== undefined
}

/** The DNS names of a certificate, without wildcards. */
export function namesIn({ subjectAltName = '' }: X509Certificate): string[] {
  return subjectAltName.split(', ').flatMap((entry) => /^DNS:([\w.-]+)$/.exec(entry)?.[1]?.toLowerCase() ?? [])
}

/** The certificate, or what is wrong with the pair. */
function parse({ cert, key }: DeviceCertificate['pem']): X509Certificate | string {
  try {
    const x509 = new X509Certificate(cert)
    if (!x509.checkPrivateKey(createPrivateKey(key))) return 'the key belongs to another certificate'
    // TLS also reads the rest of the chain, and refuses weak keys.
    createSecureContext({ cert, key })
    return x509
  } catch (error) {
    return sentenceOf(error)
  }
}
