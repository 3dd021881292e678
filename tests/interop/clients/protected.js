// protected.js FOLDER - kafkajs as ../security/test_security_clients.py commands it: see there.
const { Kafka, logLevel } = require('kafkajs')
const fs = require('fs')
const readline = require('readline')
const folder = process.argv[2]
const opened = new Map()
const patience = 20000

function settings (args) {
  const w = Object.fromEntries(args.map(a => [a.slice(0, a.indexOf('=')), a.slice(a.indexOf('=') + 1)]))
  const ssl = { ca: [fs.readFileSync(`${folder}/${w.ca}.pem`)] }
  if (w.key && w.form === 'PKCS12') {
    Object.assign(ssl, { pfx: fs.readFileSync(`${folder}/${w.key}.p12`), passphrase: 'secret' })
  } else if (w.key) {
    Object.assign(ssl, { cert: fs.readFileSync(`${folder}/${w.key}.crt`), key: fs.readFileSync(`${folder}/${w.key}.key`) })
  }
  const sasl = w.mechanism && { mechanism: w.mechanism.toLowerCase(), username: w.user, password: w.password }
  return new Kafka({ brokers: [w.at], ssl, sasl, logLevel: logLevel.NOTHING, connectionTimeout: patience / 2, authenticationTimeout: patience / 2, retry: { retries: 1 } })
}

// what comes first; an error, if nothing does
async function first (consumer, run) {
  let timer
  try {
    return await new Promise((resolve, reject) => {
      timer = setTimeout(() => reject(new Error('nothing came')), patience)
      consumer.on(consumer.events.CRASH, e => reject(e.payload.error))
      run(resolve).catch(reject)
    })
  } finally {
    clearTimeout(timer)
    await consumer.disconnect()
  }
}

const does = {
  async open (name, ...args) { opened.set(name, { kafka: settings(args) }) },
  async put (name, topic, value) {
    const o = opened.get(name)
    if (!o.producer) {
      const producer = o.kafka.producer({ idempotent: true, maxInFlightRequests: 1, retry: { retries: 1 } })
      await producer.connect()
      o.producer = producer
    }
    return (await o.producer.send({ topic, acks: -1, messages: [{ value, partition: 0 }] }))[0].baseOffset
  },
  // kafkajs reads as a member of a group alone
  async get (name, topic, offset) {
    const consumer = opened.get(name).kafka.consumer({ groupId: 'readers-js', maxWaitTimeInMs: 200, retry: { retries: 1 } })
    return first(consumer, async found => {
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => message.offset === offset && found(message.value) })
      consumer.seek({ topic, partition: 0, offset })
    })
  },
  async group (name, groupId, topic) {
    const consumer = opened.get(name).kafka.consumer({ groupId, maxWaitTimeInMs: 200, retry: { retries: 1 } })
    return first(consumer, async found => {
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        autoCommit: false,
        eachMessage: async ({ message, partition }) => {
          await consumer.commitOffsets([{ topic, partition, offset: (BigInt(message.offset) + 1n).toString() }])
          found(message.value)
        }
      })
    })
  },
  async close (name) { await opened.get(name)?.producer?.disconnect() }
}

function words (e) {
  while (e.cause) e = e.cause
  return `${e.name}: ${e.type ?? ''} ${e.message}`.replace(/\s+/g, ' ')
}

async function main () {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [what, ...args] = line.split('\t')
    let said
    try { said = `ok ${await does[what](...args) ?? ''}` } catch (e) { said = `no ${words(e)}` }
    process.stdout.write(said + '\n')
  }
  process.exit(0)
}
main()
