// The AWS SDK for JavaScript, if this directory's package is installed.
import { existsSync } from 'node:fs'

const isInstalled = existsSync(new URL('./node_modules/@aws-sdk/client-s3', import.meta.url))
export const skipSdk =
  !isInstalled && "the AWS SDK is not installed: 'npm ci --prefix test/interfaces/s3/sdk' does that"

process.env.AWS_EC2_METADATA_DISABLED = 'true'
const names = isInstalled ? ['client-s3', 'lib-storage', 's3-request-presigner'] : []
export const sdk = Object.assign({}, ...(await Promise.all(names.map((name) => import(`@aws-sdk/${name}`)))))

export function sdkClient({ address, id, secret }, options = {}) {
  const credentials = { accessKeyId: id, secretAccessKey: secret }
  return new sdk.S3({ endpoint: address, forcePathStyle: true, region: 'eu-central-1', credentials, ...options })
}
