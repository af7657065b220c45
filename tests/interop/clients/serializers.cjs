// Records of Confluent's JavaScript serializers are decoded by `moldau consume`, and those that `moldau produce` encodes
// are read by the deserializers. Arguments: the command, the registry's URL, a broker.
"use strict";
const { execFileSync } = require("node:child_process");
const installed = require("node:module").createRequire(process.cwd() + "/");
const sr = installed("@confluentinc/schemaregistry");
const { create, createFileRegistry, fromJson, toJson } = installed("@bufbuild/protobuf");
const { FileDescriptorSetSchema, file_google_protobuf_timestamp } = installed("@bufbuild/protobuf/wkt");
const { Kafka, logLevel } = installed("kafkajs");
const { step, same, assert, finish } = require("./steps.cjs");

const [command, url, broker] = process.argv.slice(2);
const VALUE = sr.SerdeType.VALUE;
const producer = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING }).producer();
// Each has its own cache, so a deserializer has to ask the registry.
const connect = () => new sr.SchemaRegistryClient({ baseURLs: [url] });
const moldau = (words, input) => execFileSync(command, [...words, "-b", broker], { input, encoding: "utf8" });

// Returns what the command has decoded, and what the deserializer makes of the record that the command encodes from it.
async function roundTrip(topic, serializer, deserializer, message, ...options) {
	moldau(["topics", "create", topic, "-p", "1"]);
	await producer.send({ topic, messages: [{ value: await serializer.serialize(topic, message) }] });
	const decoded = moldau(["consume", topic, "--last", "1"]);

	moldau(["produce", topic, "--value-schema", `${topic}-value`, ...options], decoded);
	const bytes = execFileSync(command, ["consume", topic, "--last", "1", "--raw", "-f", "%s", "-b", broker]);

	return [JSON.parse(decoded), await deserializer.deserialize(topic, bytes)];
}

const record = (name, ...fields) => JSON.stringify({ type: "record", name, fields });

async function avro() {
	const client = connect(), order = { id: 7, ship: { city: "Brno" } };
	const fields = [{ name: "id", type: "int" }, { name: "ship", type: "Address" }];
	const references = [{ name: "Address", subject: "Address", version: 1 }];

	await client.register("Address", { schema: record("Address", { name: "city", type: "string" }) });
	await client.register("avro-value", { schema: record("Order", ...fields), references });
	const [decoded, read] = await roundTrip("avro", new sr.AvroSerializer(client, VALUE, { useLatestVersion: true }),
		new sr.AvroDeserializer(connect(), VALUE, {}), order);

	same([decoded, JSON.parse(JSON.stringify(read))], [order, order]);
	const changed = { schema: record("Order", ...fields, { name: "note", type: "string" }), references };

	same(await client.testSubjectCompatibility("avro-value", changed), false);
	await assert.rejects(client.register("avro-value", changed), error => error.status === 409 && /note/.test(error.message));
}

async function avroWithAutomaticRegistration() {
	const message = { name: "Zoë", sizes: [1, 2] };
	const [decoded, read] = await roundTrip("derived", new sr.AvroSerializer(connect(), VALUE, { autoRegisterSchemas: true }),
		new sr.AvroDeserializer(connect(), VALUE, {}), message);

	same([decoded, JSON.parse(JSON.stringify(read))], [message, message]);
}

function describeShop() {
	const field = (name, number, type, more) =>
		({ name, jsonName: name, number, type: `TYPE_${type}`, label: "LABEL_OPTIONAL", ...more });
	const set = fromJson(FileDescriptorSetSchema, { file: [
		{ name: "money.proto", package: "common", syntax: "proto3",
		  messageType: [{ name: "Money", field: [field("cents", 1, "INT64")] }] },
		{ name: "order.proto", package: "shop", syntax: "proto3",
		  dependency: ["money.proto", "google/protobuf/timestamp.proto"],
		  messageType: [{ name: "Customer" }, { name: "Order", field: [
			field("total", 1, "MESSAGE", { typeName: ".common.Money" }),
			field("placed", 2, "MESSAGE", { typeName: ".google.protobuf.Timestamp" }),
			field("tags", 3, "MESSAGE", { typeName: ".shop.Order.TagsEntry", label: "LABEL_REPEATED" }),
		  ], nestedType: [
			{ name: "TagsEntry", field: [field("key", 1, "STRING"), field("value", 2, "STRING")], options: { mapEntry: true } },
		  ] }] },
	] });

	return createFileRegistry(create(FileDescriptorSetSchema, { file: [file_google_protobuf_timestamp.proto, ...set.file] }));
}

async function protobuf() {
	const Order = describeShop().getMessage("shop.Order");
	const order = { total: { cents: "9007199254740993" }, placed: "2026-12-27T10:30:00.250Z", tags: { a: "b" } };
	const serializer = new sr.ProtobufSerializer(connect(), VALUE, { autoRegisterSchemas: true });

	serializer.registry.add(Order);
	const [decoded, read] = await roundTrip("proto", serializer, new sr.ProtobufDeserializer(connect(), VALUE, {}),
		fromJson(Order, order), "--value-message", "shop.Order");

	same([decoded, toJson(Order, read)], [order, order]);
	// A producer that may not register finds the same schema by a lookup.
	const lookingUp = new sr.ProtobufSerializer(connect(), VALUE, { autoRegisterSchemas: false });

	lookingUp.registry.add(Order);
	same(await lookingUp.serialize("proto", fromJson(Order, order)), await serializer.serialize("proto", fromJson(Order, order)));
}

async function jsonSchema() {
	const client = connect(), order = { id: 7, ship: { city: "Brno" } };
	const schema = properties => JSON.stringify({ type: "object", properties, additionalProperties: false });

	await client.register("address.json", { schemaType: "JSON", schema: schema({ city: { type: "string" } }) });
	await client.register("json-value", { schemaType: "JSON", schema: schema({ id: { type: "integer" }, ship: { $ref: "address.json" } }),
		references: [{ name: "address.json", subject: "address.json", version: 1 }] });
	const serializer = new sr.JsonSerializer(client, VALUE, { useLatestVersion: true, validate: true });

	same(await roundTrip("json", serializer, new sr.JsonDeserializer(connect(), VALUE, { validate: true }), order), [order, order]);
	await assert.rejects(serializer.serialize("json", { ship: { city: 5 } }), /Invalid message/);
}

async function administration() {
	const client = connect(), schema = { schema: '"string"' };
	const id = await client.register("names-value", schema);

	same([await connect().getId("names-value", schema), await connect().getVersion("names-value", schema)], [id, 1]);
	assert((await client.getAllSubjects()).includes("names-value"));
	await client.updateCompatibility("names-value", sr.Compatibility.NONE);
	same(await client.getCompatibility("names-value"), "NONE");
	await client.register("names-value", { schema: '"int"' });
	same(await client.getAllVersions("names-value"), [1, 2]);
	same(await client.deleteSubjectVersion("names-value", 2), 2);
	same(await client.deleteSubject("names-value"), [1]);
	same((await connect().getBySubjectAndId("names-value", id)).schema, '"string"');
}

(async () => {
	console.log("version @confluentinc/schemaregistry", installed("@confluentinc/schemaregistry/package.json").version);
	await producer.connect();
	for (const body of [avro, avroWithAutomaticRegistration, protobuf, jsonSchema, administration])
		await step(body.name, body);
	await producer.disconnect();
	finish();
})();
