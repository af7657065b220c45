// The drill's applications with KafkaJS. ../libraries.py describes the commands and the events.
const fs = require('fs');
const readline = require('readline');
const { Kafka, logLevel } = require('kafkajs');

function report(...words) {
  console.log(words.join(' ').replaceAll('\n', ' '));
}

function connect(name, bootstrap, username, password, caFile) {
  const login = username && {
    ssl: { ca: [fs.readFileSync(caFile)] },
    sasl: { mechanism: 'scram-sha-512', username, password },
  };
  const logCreator = () => ({ log }) => console.error(name, JSON.stringify(log));
  return new Kafka({ clientId: name, brokers: bootstrap.split(','), logLevel: logLevel.WARN, logCreator, ...login });
}

async function startProducer(kafka) {
  const producer = kafka.producer();
  await producer.connect();
  return producer;
}

async function startConsumer(kafka, name, topics) {
  const consumer = kafka.consumer({ groupId: name });
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (payload.restart) return;
    report('error', name, payload.error);
    report('ended', name);
  });
  await consumer.connect();
  await consumer.subscribe({ topics, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => report('received', name, message.value, message.offset) });
  return consumer;
}

const running = new Map();
const commands = {
  async start(name, kind, topics, ...access) {
    const start = kind === 'producer' ? startProducer : startConsumer;
    running.set(name, await start(connect(name, ...access), name, topics.split(',')));
  },
  async send(name, topic, partition, value) {
    try {
      await running.get(name).send({ topic, messages: [{ partition: Number(partition), value }] });
      report('acknowledged', name, value);
    } catch (error) {
      report('failed', name, value, error);
    }
  },
  async stop(name) {
    await running.get(name).disconnect();
    report('ended', name);
  },
};

// An application awaits each call before it makes the next.
const lastCommands = new Map();
readline.createInterface({ input: process.stdin }).on('close', process.exit).on('line', (line) => {
  const [command, name, ...words] = line.split(' ');
  const previous = lastCommands.get(name) ?? Promise.resolve();
  lastCommands.set(name, previous.then(() => commands[command](name, ...words)).catch((error) => {
    report('error', name, error);
    report('ended', name);
  }));
});
