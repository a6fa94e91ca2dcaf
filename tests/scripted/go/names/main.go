// Prints what the module in the current folder promises, one fact a line. An addition leaves all earlier lines as they are.
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
)

func main() {
	list := exec.Command("go", "list", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./...")
	list.Stderr = os.Stderr
	listed, err := list.Output()
	if err != nil {
		log.Fatal(err)
	}
	for line := range strings.Lines(string(listed)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.Contains(path+"/", "/internal/") {
			continue
		}
		open := func(string) (io.ReadCloser, error) { return os.Open(file) }
		pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
		if err != nil {
			log.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				printObject(path+"."+name, pkg.Scope().Lookup(name))
			}
		}
	}
}

func printObject(name string, object types.Object) {
	switch object := object.(type) {
	case *types.Const:
		fmt.Println(name, "is const", text(object.Type()), object.Val())
	case *types.Var:
		fmt.Println(name, "is var", text(object.Type()))
	case *types.Func:
		fmt.Println(name, "is", text(object.Type()))
	case *types.TypeName:
		printType(name, object.Type())
	}
}

func printType(name string, t types.Type) {
	fmt.Println(name, "is type", t)
	if types.Comparable(t) {
		fmt.Println(name, "is comparable")
	}
	switch inner := t.Underlying().(type) {
	case *types.Struct:
		fmt.Println(name, "is a struct")
		for field := range inner.Fields() {
			if field.Exported() {
				fmt.Println(name, "has the field", field.Name(), text(field.Type()))
			}
			if field.Exported() && field.Embedded() {
				fmt.Println(name, "embeds", field.Name())
			}
		}
	case *types.Interface:
		// A further method breaks the users' implementations, if they can have any.
		var names []string
		isOpen := true
		for method := range inner.Methods() {
			names, isOpen = append(names, method.Name()), isOpen && method.Exported()
		}
		if isOpen {
			fmt.Println(name, "needs only", names)
		}
	default:
		fmt.Println(name, "is a", text(inner))
	}
	for prefix, receiver := range map[string]types.Type{"": t, "*": types.NewPointer(t)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if method.Obj().Exported() {
				fmt.Println(prefix+name, "has the method", method.Obj().Name(), text(method.Type()))
			}
		}
	}
}

// text leaves out the names of parameters, because no caller depends on them.
func text(t types.Type) string {
	signature, ok := t.(*types.Signature)
	if !ok {
		return t.String()
	}
	var constraints, parameters, results []string
	for parameter := range signature.TypeParams().TypeParams() {
		constraints = append(constraints, text(parameter.Constraint()))
	}
	for parameter := range signature.Params().Variables() {
		parameters = append(parameters, text(parameter.Type()))
	}
	if signature.Variadic() {
		parameters[len(parameters)-1] += "..."
	}
	for result := range signature.Results().Variables() {
		results = append(results, text(result.Type()))
	}
	return fmt.Sprintf("func%v(%s) (%s)", constraints, strings.Join(parameters, ", "), strings.Join(results, ", "))
}
