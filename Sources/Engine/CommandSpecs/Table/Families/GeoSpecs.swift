extension CommandTable {
    /// Sorted sets of places.
    @_optimize(none) @CommandFamily static var geo: [CommandSpec] {
        CommandSpec(.geoadd, "geoadd", -5, [.write, .denyOOM], .geo, since: "3.2.0", propagates: .verbatim)
            .summary("Adds places to a geospatial index, or moves them.", "O(log N) for each place")
            .keys(.at(1, [.readWrite, .update]))
            .arguments(
                .key(), .oneOf("condition", .word("NX"), .word("XX")).optional, .word("CH").optional,
                .block("place", .double("longitude"), .double("latitude"), .string("member")).multiple
            )

        CommandSpec(.geodist, "geodist", -4, [.readonly], .geo, since: "3.2.0")
            .summary("Returns the distance between two places.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member1"), .string("member2"), unit.optional)

        CommandSpec(.geohash, "geohash", -2, [.readonly], .geo, since: "3.2.0")
            .summary("Returns places as geohash strings.", "O(log N) for each place")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member").multiple)

        CommandSpec(.geopos, "geopos", -2, [.readonly], .geo, since: "3.2.0")
            .summary("Returns the longitude and latitude of places.", "O(log N) for each place")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member").multiple)

        CommandSpec(
            .georadius, "georadius", -6, [.write, .denyOOM, .movableKeys], .geo, since: "3.2.0",
            propagates: .asRecorded
        )
        .summary("Finds the places within a distance of a point, and may store them.", searchCost)
        .keys(.at(1, [.readOnly, .access]), stored("STORE", from: 6), stored("STOREDIST", from: 6))
        .arguments(.key(), point, radius, radiusOptions, storeOption)
        .deprecated(since: "6.2.0", use: "`GEOSEARCH` or `GEOSEARCHSTORE`")
        .route(.multiKey)

        CommandSpec(.georadiusRO, "georadius_ro", -6, [.readonly], .geo, since: "3.2.10")
            .summary("Finds the places within a distance of a point.", searchCost)
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), point, radius, radiusOptions)
            .deprecated(since: "6.2.0", use: "`GEOSEARCH`")
            .route(.firstKey)

        CommandSpec(
            .georadiusbymember, "georadiusbymember", -5, [.write, .denyOOM, .movableKeys], .geo,
            since: "3.2.0", propagates: .asRecorded
        )
        .summary("Finds the places within a distance of a member, and may store them.", searchCost)
        .keys(.at(1, [.readOnly, .access]), stored("STORE", from: 5), stored("STOREDIST", from: 5))
        .arguments(.key(), .string("member"), radius, radiusOptions, storeOption)
        .deprecated(since: "6.2.0", use: "`GEOSEARCH` or `GEOSEARCHSTORE`")
        .route(.multiKey)

        CommandSpec(.georadiusbymemberRO, "georadiusbymember_ro", -5, [.readonly], .geo, since: "3.2.10")
            .summary("Finds the places within a distance of a member.", searchCost)
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member"), radius, radiusOptions)
            .deprecated(since: "6.2.0", use: "`GEOSEARCH`")
            .route(.firstKey)

        CommandSpec(.geosearch, "geosearch", -7, [.readonly], .geo, since: "6.2.0")
            .summary("Finds the places inside a circle or a box.", searchCost)
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), searchArea, selection, details)
            .route(.firstKey)

        CommandSpec(
            .geosearchstore, "geosearchstore", -8, [.write, .denyOOM], .geo, since: "6.2.0",
            propagates: .asRecorded
        )
        .summary("Stores the places inside a circle or a box.", searchCost)
        .keys(.at(1, [.overwrite, .update]), .at(2, [.readOnly, .access]))
        .arguments(
            .key("destination"), .key("source", spec: 1), searchArea, selection, .word("STOREDIST").optional
        )
        .route(.multiKey)
    }

    private static let searchCost = "O(log N + M), where M places lie near the area"

    @_optimize(none) private static func stored(_ option: String, from index: Int) -> KeySpec {
        .option(option, from: index, [.overwrite, .update])
    }

    @_optimize(none) private static var unit: ArgumentSpec {
        .oneOf("unit", .word("M"), .word("KM"), .word("FT"), .word("MI"))
    }
    @_optimize(none) private static var point: ArgumentSpec {
        .block("point", .double("longitude"), .double("latitude"))
    }
    @_optimize(none) private static var radius: ArgumentSpec { .block("circle", .double("radius"), unit) }
    @_optimize(none) private static var radiusOptions: ArgumentSpec { .block("options", details, selection) }

    @_optimize(none) private static var storeOption: ArgumentSpec {
        .oneOf("store", .key(spec: 1).after("STORE"), .key(spec: 2).after("STOREDIST")).optional
    }

    @_optimize(none) private static var details: ArgumentSpec {
        .block("details", .word("WITHCOORD").optional, .word("WITHDIST").optional, .word("WITHHASH").optional)
    }

    @_optimize(none) private static var selection: ArgumentSpec {
        .block(
            "selection", .oneOf("order", .word("ASC"), .word("DESC")).optional,
            .block("count", .integer("count").after("COUNT"), .word("ANY").optional).optional)
    }

    @_optimize(none) private static var searchArea: ArgumentSpec {
        .block(
            "area", .oneOf("from", .string("member").after("FROMMEMBER"), point.after("FROMLONLAT")),
            .oneOf(
                "by", radius.after("BYRADIUS"),
                .block("box", .double("width"), .double("height"), unit).after("BYBOX"),
                .block("polygon", .integer("num-vertices"), point.multiple).after("BYPOLYGON")))
    }
}
