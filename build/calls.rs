//! Turns the options in `proto/` into the implementations of the trait in `src/net/calls.rs`.

use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor,
    Value,
};

/// The Rust source.
///
/// # Errors
/// If a call lacks an option, or an option makes no sense.
pub(crate) fn generate(pool: &DescriptorPool) -> Result<String, String> {
    let mut source = String::new();
    for service in pool.services() {
        for method in service.methods() {
            let named = |why| format!("proto/: the call {} {why}", method.name());
            source += &call(&method).map_err(named)?;
        }
    }
    Ok(source)
}

fn call(method: &MethodDescriptor) -> Result<String, String> {
    let (request, response, options) = (method.input(), method.output(), method.options());
    let repeat = option(&options, "repeat").ok_or("needs the option repeat")?;
    let is_repeatable = is_repeatable(&request, &repeat)?;
    if method.is_server_streaming() {
        return Ok(String::new());
    }
    let (name, service) = (method.name(), method.parent_service().full_name());
    let mut source = format!(
        "impl Call for proto::{} {{
            type Answer = proto::{};
            const NAME: &str = \"{name}\";
            const PATH: &str = \"/{service}/{name}\";
            fn is_repeatable(&self, _is_named: bool) -> bool {{ {is_repeatable} }}\n",
        request.name(),
        response.name()
    );
    for (message, field, item) in [
        (&request, "request", "const TAKES_NAME: bool = true;"),
        (
            &request,
            "request",
            "fn set_name(&mut self, it: RequestName) { self.request = Some(it) }",
        ),
        (
            &response,
            "sequence",
            "fn sequence(it: &Self::Answer) -> Option<u64> { Some(it.sequence) }",
        ),
        (&response, "duplicate", "fn is_duplicate(it: &Self::Answer) -> bool { it.duplicate }"),
    ] {
        source.extend(message.get_field_by_name(field).map(|_| format!("{item}\n")));
    }
    if request.name() == "ReceiveRequest" {
        source += "fn wait_for_items(&self) -> Option<Duration> { self.wait }\n";
    }
    Ok(source + "}\n")
}

/// An expression. The first field that overrides the call's option decides.
fn is_repeatable(request: &MessageDescriptor, of_call: &str) -> Result<String, String> {
    let value = |repeat: &str| match repeat {
        "REPEAT_SAFE" => Ok("true"),
        "REPEAT_UNSAFE" => Ok("false"),
        "REPEAT_WITH_NAME" if request.get_field_by_name("request").is_some() => Ok("_is_named"),
        _ => Err(format!("cannot have {repeat}")),
    };
    let mut source = String::new();
    for field in request.fields() {
        let mut cases = vec![(is_set(&field), option(&field.options(), "repeat_if_set"))];
        if let Kind::Enum(kind) = field.kind() {
            cases.extend(kind.values().map(|it| {
                let test = format!("self.{} == {}", field.name(), it.number());
                (test, option(&it.options(), "repeat_if_chosen"))
            }));
        }
        for (test, repeat) in cases {
            if let Some(repeat) = repeat {
                source += &format!("if {test} {{ return {}; }} ", value(&repeat)?);
            }
        }
    }
    Ok(source + value(of_call)?)
}

/// An expression: whether the field is sent.
fn is_set(field: &FieldDescriptor) -> String {
    let name = field.name();
    match field.kind() {
        _ if field.is_list() || field.is_map() => format!("!self.{name}.is_empty()"),
        _ if field.supports_presence() => format!("self.{name}.is_some()"),
        Kind::String | Kind::Bytes => format!("!self.{name}.is_empty()"),
        Kind::Bool => format!("self.{name}"),
        _ => format!("self.{name} != 0"),
    }
}

/// An option's text, or the name of its value.
fn option(options: &DynamicMessage, name: &str) -> Option<String> {
    match options.extensions().find(|(extension, _)| extension.name() == name)? {
        (extension, Value::EnumNumber(number)) => {
            Some(extension.kind().as_enum()?.get_value(*number)?.name().to_owned())
        }
        (_, value) => value.as_str().map(str::to_owned),
    }
}
