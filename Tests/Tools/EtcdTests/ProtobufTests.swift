import Testing

@testable import Etcd

struct ProtobufTests {
    @Test func fieldsAreWrittenAsTheEncodingGuideShows() throws {
        let message = Protobuf().with(1, number: 150).with(2, bytes: Array("testing".utf8))
        #expect(message.bytes == [0x08, 0x96, 0x01, 0x12, 0x07] + "testing".utf8)
        #expect(try message.number(1) == 150 && message.number(3) == 0)
        #expect(try message.message(2)?.bytes == Array("testing".utf8))
    }

    @Test(
        arguments: [
            [0x08], [0x08, 0x96], [0x12, 0x02, 0], [0x0B], [0x09, 0], [UInt8](repeating: 0xFF, count: 11),
        ] as [[UInt8]])
    func aMalformedMessageIsAnError(bytes: [UInt8]) {
        #expect(throws: EtcdError.self) { try Protobuf(bytes).number(9) }
    }
}
