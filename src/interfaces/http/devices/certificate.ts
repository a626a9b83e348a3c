// The certificate of the listener for devices: the configured one, or else one that the peer makes and keeps in its
// home directory.
import { X509Certificate } from 'node:crypto'
import { isIP, isIPv4 } from 'node:net'
import type { Clock } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import {
  type Certificate,
  parseCertificate,
  readCertificate,
  type TlsSettings,
} from '../../../peer/home/certificate.ts'
import type { Home } from '../../../peer/home/home.ts'

const renewBeforeMs = 30 * 86_400_000
const hostsMax = 32

export interface DeviceCertificate extends Certificate {
  isSelfSigned: boolean
}

interface CertificateDeps {
  home: Pick<Home, 'readDeviceCertificate' | 'writeDeviceCertificate'>
  settings: TlsSettings
  clock: Clock
  random: Random
}

/**
 * Returns the configured or the stored certificate, or creates one for `hosts`. A stored one is replaced if it is
 * damaged or about to expire. If it lacks the first host it is replaced only with `mayReplace`, because a new
 * certificate makes every device show a warning again. Throws CONFIG_INVALID and HOME_INVALID.
 */
export async function certificateFor(
  { home, settings, clock, random }: CertificateDeps,
  { hosts, mayReplace }: { hosts: readonly string[]; mayReplace: boolean },
): Promise<DeviceCertificate> {
  const configured = await readCertificate(settings)
  if (configured) return { ...configured, isSelfSigned: false }

  const names = [...new Set([...hosts, 'localhost'])].filter((host) => isIPv4(host) || /^[a-z0-9.-]+$/.test(host))
  const nowMs = clock.nowMs()

  // One PEM text has both the certificate and its key. `parseCertificate` returns a string if it is unusable.
  const storedPem = (await home.readDeviceCertificate()) ?? ''
  const x509 = await parseCertificate({ cert: storedPem, key: storedPem })
  const isUsable = typeof x509 !== 'string' && nowMs < x509.validToDate.getTime() - renewBeforeMs
  if (isUsable && (!mayReplace || isCertified(x509, names[0]!)))
    return { pem: { cert: storedPem, key: storedPem }, x509, isSelfSigned: true }

  const { selfSigned } = await import('./self-signed.ts')
  const newPem = await selfSigned({ hosts: names.slice(0, hostsMax), serial: random.bytes(16), nowMs })
  await home.writeDeviceCertificate(newPem)
  return { pem: { cert: newPem, key: newPem }, x509: new X509Certificate(newPem), isSelfSigned: true }
}

/** Whether the certificate covers `host`, a DNS name or an IP address without brackets. */
export function isCertified(x509: X509Certificate, host: string): boolean {
  const match = isIP(host) ? x509.checkIP(host) : x509.checkHost(host, { subject: 'never' })
  return match !== undefined
}

/** The DNS names of a certificate, without wildcards. */
export function namesIn({ subjectAltName = '' }: X509Certificate): string[] {
  const names: string[] = []
  for (const entry of subjectAltName.split(', ')) {
    const name = /^DNS:([\w.-]+)$/.exec(entry)?.[1]
    if (name) names.push(name.toLowerCase())
  }
  return names
}
